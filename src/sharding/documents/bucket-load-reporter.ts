/** Reports the load of each bucket to the load balancer, and decides which buckets it may move. */
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import { readBucketTotals } from "../../models/documents/bucket-totals.ts";
import { canBucketChangeShards } from "../../models/documents/placement-rules.ts";
import { placementOf } from "../../models/documents/placement.ts";
import type { MovableUnitProvider } from "../placement/load-balancer.ts";
import type { MovableUnit } from "../placement/next-move.ts";
import type { BucketPlacer } from "./bucket-placer.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";

/**
 * The size of the largest bucket that is moved automatically. A move needs disk space for a second
 * copy, and blocks the balancer until it ends.
 */
const MOVED_BYTES_MAX = 1024 ** 3;
/**
 * A bucket is not moved for this long after a transaction used it, because a move aborts open
 * transactions.
 */
const PINNED_AFTER_TRANSACTION_MS = 10 * 60_000;
/**
 * Above this many buckets, the number of buckets on each shard is cached for a load balancer round
 * instead of being recounted for each new bucket.
 */
const RECOUNTED_MAX = 500;

interface Calls {
  /**
   * Returns the call count and size of each bucket that was used since the last take(), by bucket
   * id.
   */
  take(): Map<number, { readonly calls: number; readonly bytes: number }>;
}

export class BucketLoadReporter implements MovableUnitProvider {
  readonly #host: BucketShardDependencies;
  readonly #placer: () => BucketPlacer;
  readonly #service: ShardRpcClient<Calls>;
  /** The monotonic time in ms at which a transaction last used each bucket, by bucket id. */
  readonly #transacted = new Map<number, number>();
  /** The cached number of buckets on each shard. */
  #counts: number[] | undefined;

  /**
   * `placer` may be called only on the meta shard, which alone has a BucketPlacer. On other shards,
   * this class only replies to requests for their loads.
   */
  constructor(host: BucketShardDependencies, placer: () => BucketPlacer) {
    this.#host = host;
    this.#placer = placer;
    this.#service = host.links.offer<Calls>("bucket loads", {
      take: () => {
        return new Map(
          Array.from(host.traffic.takeCounts(), ([id, calls]) => {
            return [id, { calls, bytes: readBucketTotals(host.shard.tip, id).bytes }];
          }),
        );
      },
    });
  }

  countOn(shard: number): number {
    if (this.#counts !== undefined) return this.#counts[shard] ?? 0;
    const { buckets }: BucketPlacer = this.#placer();
    const counts: number[] = [];
    for (const bucket of buckets) {
      for (const each of placementOf(bucket).shards) counts[each] = (counts[each] ?? 0) + 1;
    }
    if (buckets.length > RECOUNTED_MAX) this.#counts = counts;
    return counts[shard] ?? 0;
  }

  created(shard: number): void {
    if (this.#counts !== undefined) this.#counts[shard] = this.countOn(shard) + 1;
  }

  async measure(seconds: number): Promise<MovableUnit[]> {
    const { routes, links } = this.#host;
    const placer = this.#placer();
    this.#counts = undefined;
    if (!links.supports("bucketPlacement")) return [];
    const requests = routes.map.shards.map(async (shard) => {
      return [shard, await this.#service.call(shard, "take")] as const;
    });
    const used = new Map(await Promise.all(requests));
    this.#recordTransactions();
    return placer.buckets.flatMap((bucket) => {
      const { shards, key } = placementOf(bucket);
      return shards.map((shard) => {
        const { calls = 0, bytes = 0 } = used.get(shard)?.get(bucket.id) ?? {};
        return {
          id: `bucket ${bucket.uuid.toString("hex")}${key === undefined ? "" : ` ${shard}`}`,
          shard,
          load: calls / seconds,
          mayMove: () => key === undefined && bytes <= MOVED_BYTES_MAX && this.#mayMove(bucket),
          move: async (to: number) => placer.place(bucket, to),
        };
      });
    });
  }

  #recordTransactions(): void {
    const all = this.#transacted;
    const now = this.#host.clock.monotonic();
    for (const id of this.#host.traffic.takeTransacted()) all.set(id, now);
    for (const [id, at] of all) if (now - at > PINNED_AFTER_TRANSACTION_MS) all.delete(id);
  }

  #mayMove(bucket: Bucket): boolean {
    if (bucket.indexes.some(({ state }) => state === "building")) return false;
    return (
      canBucketChangeShards(bucket) && !this.#transacted.has(bucket.id) && !this.#placer().isMoving
    );
  }
}
