/**
 * Removes old ids from the dedup index. The index drops whole segments by age, so the ids that are
 * still needed (needed-ids.ts) get new entries first:
 *
 *   find the needed ids ─▶ add them again ─▶ write a new segment ─▶ drop the old segments
 *
 * Segments are few and large, so an id is added again at most a few times per `dedupTtlMs`. A crash
 * in between leaves the old segments intact.
 */
import { encodeKeyU32 } from "../../../base/key.ts";
import type { UpkeepPacer } from "../../../ports/upkeep-pacer.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { DedupIndexMaintainer } from "../dedup/dedup-index-maintainer.ts";
import { idsToRetain } from "../dedup/needed-ids.ts";
import type { LongReadRunner } from "../topics/long-reads.ts";
import { restorePartitionCounters } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import { allBlocksPrefix, prefixUpperBound } from "../topics/rows.ts";
import { Topic } from "../topics/topic.ts";

/**
 * The delay before the next search for ids that must stay indexed, per id that the last search
 * found. Without it, a short `dedupTtlMs` would make every retention run search a large backlog.
 */
const WAIT_MS_PER_ID = 1;

export class ExpiredDedupIdRemover {
  readonly #shard: Shard;
  readonly #catalog: TopicCatalog;
  readonly #dedup: DedupIndexMaintainer;
  readonly #reads: LongReadRunner;
  #last = { now: 0, waitMs: 0 };

  constructor(options: {
    readonly shard: Shard;
    readonly catalog: TopicCatalog;
    readonly dedup: DedupIndexMaintainer;
    readonly reads: LongReadRunner;
  }) {
    this.#shard = options.shard;
    this.#catalog = options.catalog;
    this.#dedup = options.dedup;
    this.#reads = options.reads;
  }

  /**
   * Drops the segments of the dedup index that are older than every topic's `dedupTtlMs`, after
   * indexing their still needed ids again. `now` is wall-clock time.
   */
  async dropExpired(now: number, pacer: UpkeepPacer): Promise<void> {
    let ttlMs = 0;
    for (const topic of this.#catalog.topics()) ttlMs = Math.max(ttlMs, topic.settings.dedupTtlMs);
    const before = now - ttlMs;
    if (!this.#dedup.index.hasOlder(before)) return;
    if (Math.abs(now - this.#last.now) < this.#last.waitMs) return;
    // Wait for outstanding writes, because the search reads only the durable state.
    await this.#shard.tipDurable();
    let ids = 0;
    const pause = async (): Promise<void> => {
      await pacer.nextSlice();
      this.#reads.checkOpen();
    };
    await this.#reads.run(async (view) => {
      for (const topic of Array.from(this.#catalog.topics())) {
        if (pacer.isSliceOver()) await pause();
        for (const partition of partitionsIn(view, topic)) {
          for (const id of idsToRetain(view, partition, { before, now })) {
            if (id === undefined) await pause();
            else this.#dedup.renew(partition, id, before);
            ids++;
          }
        }
      }
      await this.#dedup.writeAdded(pause);
    });
    this.#dedup.expire(before);
    this.#last = { now, waitMs: ids * WAIT_MS_PER_ID };
  }
}

/**
 * Returns the topic's partitions that have data on this shard. It does so even while the topic is
 * moving to another shard, because its ids are needed here again if the move fails.
 */
function partitionsIn(view: ReadView, topic: Topic): readonly Partition[] {
  if (topic.away === undefined) return topic.partitions;
  const blocks = allBlocksPrefix + encodeKeyU32(topic.id);
  const [block] = view.range(blocks, prefixUpperBound(blocks), { limit: 1 });
  if (block === undefined) return [];
  const { partitions } = new Topic(topic.ref, { ...topic.row, away: undefined });
  for (const partition of partitions) restorePartitionCounters(view, partition);
  return partitions;
}
