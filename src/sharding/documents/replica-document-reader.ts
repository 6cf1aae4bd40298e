/**
 * Serves stale reads of documents from one node's replicas of the shards (see copies/). Calls are
 * routed in the same way as between the leaders. A replica whose version of a bucket differs from
 * that of the meta shard's replica refuses the call, which is retried until both agree.
 */
import type { Steps } from "../../base/steps.ts";
import type { ShardLinkManager } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import type { Engine } from "../../engine/engine.ts";
import { viewDefinitionOf } from "../../engine/documents/view-definition.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import { placementOf } from "../../models/documents/placement.ts";
import { bucketDefinitionRange } from "../../models/documents/rows.ts";
import { runInSlices } from "../../ports/run-slice.ts";
import { leaderOnlyError } from "../../shard/follower-shard.ts";
import { readRowPage } from "../../store/tombstone-limited-scan.ts";
import { RowLockTable } from "../locks/row-locks.ts";
import { BucketCallRouter } from "./bucket-call-router.ts";
import { BucketTrafficTracker } from "./bucket-traffic.ts";
import { isWriteCall } from "./document-shard-dependencies.ts";
import type { BucketShardCall } from "./bucket-shard-call.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";
import { createRoutedDocumentCalls } from "./routed-calls.ts";
import { ShardWriteBatcher } from "./shard-write-batcher.ts";
import { readStoredPlacement } from "./stored-placement.ts";

/** Returns whether a call only reads documents, and so is allowed on the links between replicas. */
export function isReadOnlyDocumentCall(name: string, args: readonly unknown[]): boolean {
  if (name !== "documents.run") return name.startsWith("documents.");
  const call = args[1] as BucketShardCall;
  return !isWriteCall(call.name) && call.mode === undefined;
}

export const DEFINITIONS_PER_STEP = 128;

/** A search for the shards that have buckets, which has begun at the record `index`. */
interface DefinitionScan {
  readonly index: number;
  /** It is set when all definitions have been read. */
  shards?: readonly number[];
}

export class ReplicaDocumentReader {
  readonly #host: BucketShardDependencies;
  readonly #allShards: () => readonly number[];
  /** A change of a definition removes this. */
  #scan: DefinitionScan | undefined;
  /** Changes are reported only to snapshots that are newer than this record. */
  readonly #reportedAfter: number = Infinity;

  /** `allShards` returns those of the slot map, which a shard leaves only after its buckets. */
  constructor(engine: Engine, links: ShardLinkManager, allShards: () => readonly number[]) {
    this.#allShards = allShards;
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
    const rebuild = (): void => (this.#scan = undefined);
    host.shard.attach({ rowPrefix: bucketDefinitionRange().start, rebuild });
    this.#reportedAfter = host.shard.durableIndex;
  }

  /**
   * Returns whether this node has replicas of all shards of the bucket, or of all buckets if `name`
   * is not an ordinary bucket. It also returns false while that is unknown, so that the leaders
   * answer. Runs on the meta shard.
   */
  has(context: SessionCallContext, name: string | undefined): boolean {
    const { documents, links } = this.#host;
    const isHere = (shard: number): boolean => links.linkToken(shard) !== undefined;
    const found = name === undefined ? undefined : documents.findBucket(context, name);
    if (found !== undefined && viewDefinitionOf(found.options) === undefined)
      return found.layout.shards.every(isHere);
    return this.#allShards().every(isHere) || this.#findShardsWithBuckets()?.every(isHere) === true;
  }

  /** Returns undefined while the definitions are being read, if that takes more than one slice. */
  #findShardsWithBuckets(): readonly number[] | undefined {
    if (this.#scan !== undefined && this.#isCurrent(this.#scan)) return this.#scan.shards;
    const { shard, clock } = this.#host;
    const scan: DefinitionScan = (this.#scan = { index: shard.durableIndex });
    // The leaders answer if a row is damaged, and the next read tries again.
    runInSlices(this.#readDefinitions(scan), clock).catch(() => (this.#scan = undefined));
    return scan.shards;
  }

  /** It needs no snapshot, because it ends as soon as a refresh has changed a definition. */
  *#readDefinitions(scan: DefinitionScan): Steps<void> {
    const { shard } = this.#host;
    const { start } = bucketDefinitionRange();
    const shards = new Set<number>();
    for (let from = ""; this.#isCurrent(scan) && !shard.isClosed;) {
      const { rows, next } = readRowPage(shard.tip, start, { from, limit: DEFINITIONS_PER_STEP });
      for (const [, row] of rows) {
        const placement = readStoredPlacement(row);
        for (const each of placementOf({ placement }).shards) shards.add(each);
      }
      if (next === undefined) {
        scan.shards = [...shards];
        return;
      }
      from = next;
      yield;
    }
  }

  #isCurrent(scan: DefinitionScan): boolean {
    if (scan !== this.#scan) return false;
    return scan.index > this.#reportedAfter || scan.index === this.#host.shard.durableIndex;
  }
}

function refuse(): never {
  throw leaderOnlyError();
}
