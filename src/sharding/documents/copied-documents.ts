/**
 * Stale reads of documents, from the copies that one node has of the shards (copies/). They take
 * the same routes as between the leaders. A copy that has another version of a bucket than the meta
 * shard's copy refuses the call, which is repeated until both agree.
 */
import type { Links } from "../../cluster/links.ts";
import { META } from "../../cluster/slot-map.ts";
import type { Engine } from "../../engine/engine.ts";
import { viewOf } from "../../engine/documents/view-definition.ts";
import type { CallContext } from "../../engine/sessions/call-context.ts";
import { placementOf } from "../../models/documents/placement.ts";
import { followsError } from "../../shard/following-shard.ts";
import { HeldRows } from "../transactions/held-rows.ts";
import { BucketRoutes } from "./bucket-routes.ts";
import { BucketTraffic } from "./bucket-traffic.ts";
import { isWriteCall } from "./documents-host.ts";
import type { PartCall } from "./part-call.ts";
import type { PartsHost } from "./part-server.ts";
import { routedCalls } from "./routed-calls.ts";
import { WriteBatches } from "./write-batches.ts";

/** Whether the links between copies carry this call. */
export function isReadOfDocuments(name: string, args: readonly unknown[]): boolean {
  if (name !== "documents.run") return name.startsWith("documents.");
  const call = args[1] as PartCall;
  return !isWriteCall(call.name) && call.mode === undefined;
}

export class CopiedDocuments {
  readonly #host: PartsHost;

  constructor(engine: Engine, links: Links) {
    const { documents, shardParts } = engine;
    const clock = shardParts.queryClock;
    const catalog = {
      hasAway: true,
      // Each call asks this, at both of its ends.
      get isCurrent(): boolean {
        engine.refresh("keys");
        return true;
      },
    };
    const idle = { clock, held: new HeldRows(clock), traffic: new BucketTraffic() };
    const own = { ...shardParts, ...documents.shardParts, ...idle, documents, links, catalog };
    // Copies have no transactions, which are all that the other parts of a host are for.
    const host = own as unknown as PartsHost;
    this.#host = { ...host, batches: new WriteBatches(host) };
    const routes = new BucketRoutes(this.#host);
    if (links.own === META && engine.follows) documents.readThrough(routedCalls(routes, refuse));
  }

  /** On the meta shard: whether the node stores the shards of this bucket, or of all buckets. */
  has(context: CallContext, name: string | undefined): boolean {
    const { documents, parts, shard, links } = this.#host;
    const found = name === undefined ? undefined : documents.findBucket(context, name);
    const isOne = found !== undefined && viewOf(found.options) === undefined;
    const all = () => Array.from(parts.buckets.catalog.list(shard.tip), placementOf);
    return (isOne ? [found.layout] : all()).every(({ shards }) => {
      return shards.every((each) => links.to(each) !== undefined);
    });
  }
}

function refuse(): never {
  throw followsError();
}
