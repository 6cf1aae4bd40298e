/**
 * Serves stale reads of documents from one node's replicas of the shards (see copies/). Calls are
 * routed in the same way as between the leaders. A replica whose version of a bucket differs from
 * that of the meta shard's replica refuses the call, which is retried until both agree.
 */
import type { ShardLinkManager } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Engine } from "../../engine/engine.ts";
import { viewDefinitionOf } from "../../engine/documents/view-definition.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import { placementOf } from "../../models/documents/placement.ts";
import { bucketDefinitionRange } from "../../models/documents/rows.ts";
import { leaderOnlyError } from "../../shard/follower-shard.ts";
import { RowLockTable } from "../locks/row-locks.ts";
import { BucketCallRouter } from "./bucket-call-router.ts";
import { BucketTrafficTracker } from "./bucket-traffic.ts";
import { isWriteCall } from "./document-shard-dependencies.ts";
import type { BucketShardCall } from "./bucket-shard-call.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";
import { createRoutedDocumentCalls } from "./routed-calls.ts";
import { ShardWriteBatcher } from "./shard-write-batcher.ts";

/** Returns whether a call only reads documents, and so is allowed on the links between replicas. */
export function isReadOnlyDocumentCall(name: string, args: readonly unknown[]): boolean {
  if (name !== "documents.run") return name.startsWith("documents.");
  const call = args[1] as BucketShardCall;
  return !isWriteCall(call.name) && call.mode === undefined;
}

export class ReplicaDocumentReader {
  readonly #host: BucketShardDependencies;
  /** The shards that have buckets, as of a record. A change of a definition removes this. */
  #cached: { readonly shards: readonly number[]; readonly index: number } | undefined;
  /** Changes are reported only to snapshots that are newer than this record. */
  readonly #reportedAfter: number = Infinity;

  constructor(engine: Engine, links: ShardLinkManager) {
    const { documents, shardParts } = engine;
    const clock = shardParts.queryClock;
    const catalog = {
      hasRemoteBuckets: true,
      // Always true. Reading it refreshes the replica: both the sender and the receiver of every
      // call check this property, so both are refreshed before the call runs.
      get isCurrent(): boolean {
        engine.refresh("keys");
        return true;
      },
    };
    const idle = { clock, held: new RowLockTable(clock), traffic: new BucketTrafficTracker() };
    const own = { ...shardParts, ...documents.shardParts, ...idle, documents, links, catalog };
    // The fields that the cast leaves out are needed only by transactions, which stale reads do not
    // use.
    const host = own as unknown as BucketShardDependencies;
    this.#host = { ...host, batches: new ShardWriteBatcher(host) };
    const routes = new BucketCallRouter(this.#host);
    if (links.own !== META_SHARD || !engine.follows) return;
    documents.readThrough(createRoutedDocumentCalls(routes, refuse));
    const rebuild = (): void => (this.#cached = undefined);
    host.shard.attach({ rowPrefix: bucketDefinitionRange().start, rebuild });
    this.#reportedAfter = host.shard.durableIndex;
  }

  /**
   * Returns whether this node has replicas of all shards of the bucket, or of all buckets if `name`
   * is not an ordinary bucket. Runs on the meta shard.
   */
  has(context: SessionCallContext, name: string | undefined): boolean {
    const { documents, links } = this.#host;
    const found = name === undefined ? undefined : documents.findBucket(context, name);
    const isOne = found !== undefined && viewDefinitionOf(found.options) === undefined;
    const shards = isOne ? found.layout.shards : this.#findShardsWithBuckets();
    return shards.every((each) => links.linkToken(each) !== undefined);
  }

  #findShardsWithBuckets(): readonly number[] {
    const { parts, shard } = this.#host;
    const cached = this.#cached;
    if (cached && (cached.index > this.#reportedAfter || cached.index === shard.durableIndex))
      return cached.shards;
    const shards = new Set<number>();
    for (const bucket of parts.buckets.catalog.list(shard.tip))
      for (const each of placementOf(bucket).shards) shards.add(each);
    this.#cached = { shards: [...shards], index: shard.durableIndex };
    return this.#cached.shards;
  }
}

function refuse(): never {
  throw leaderOnlyError();
}
