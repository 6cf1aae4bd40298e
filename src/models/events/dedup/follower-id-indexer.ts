/**
 * Gives a follower's dedup index the ids that the leader still has only in memory, so that stale
 * reads find every event by its id. A follower writes no segments. It drops its tables of ids once
 * the leader's segments cover them.
 */
import { encodeKeyU48 } from "../../../base/key.ts";
import type { Steps } from "../../../base/steps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import type { Partition } from "../topics/partition.ts";
import type { Topic } from "../topics/topic.ts";
import { readCoveredOffset } from "./dedup-index-maintainer.ts";
import type { BlockSource, DedupIndexMaintainer } from "./dedup-index-maintainer.ts";

/** Frozen tables, and the offset up to which they have the ids of each partition. */
interface FrozenIds {
  readonly tables: number;
  readonly ends: Map<Partition, number>;
}

export class FollowerIdIndexer {
  readonly #dedup: DedupIndexMaintainer;
  readonly #catalog: TopicCatalog;
  readonly #indexedTo = new WeakMap<Partition, number>();
  /** The partitions with ids that are not in `#frozen`. */
  #recent = new Set<Partition>();
  #frozen: FrozenIds | undefined;

  constructor(dedup: DedupIndexMaintainer, catalog: TopicCatalog) {
    this.#dedup = dedup;
    this.#catalog = catalog;
  }

  /** Indexes the new blocks of a topic that has been loaded from the same rows. */
  *index(source: BlockSource, topic: Topic): Steps<void> {
    for (const partition of topic.partitions) {
      const from = this.#indexedTo.get(partition) ?? 0;
      if (from >= partition.nextOffset) continue;
      this.#recent.add(partition);
      yield* this.#dedup.indexBlocks({ ...source, from }, topic, partition);
      this.#indexedTo.set(partition, partition.nextOffset);
    }
  }

  removed(topic: Topic): void {
    for (const partition of topic.partitions) this.#recent.delete(partition);
  }

  /** Call this at the end of a refresh, when the index has the segments of `snapshot`. */
  *dropCovered(snapshot: ReadView): Steps<void> {
    const { index } = this.#dedup;
    if (this.#frozen === undefined) {
      if (index.backlog === 0) return;
      index.freeze();
      const ends = Array.from(this.#recent, (it) => [it, this.#indexedTo.get(it) ?? 0] as const);
      this.#frozen = { tables: index.backlog, ends: new Map(ends) };
      this.#recent = new Set();
    }
    const { tables, ends } = this.#frozen;
    for (const [partition, end] of ends) {
      if (!this.#isCovered(snapshot, partition, end)) return;
      ends.delete(partition);
      yield;
    }
    index.dropFrozen(tables);
    this.#frozen = undefined;
  }

  #isCovered(view: ReadView, partition: Partition, end: number): boolean {
    const { topic, blocksPrefix } = partition;
    if (this.#catalog.byId(topic.id) !== topic) return true;
    // The covered offset stays behind if the blocks were removed before the leader indexed them.
    const start = blocksPrefix + encodeKeyU48(readCoveredOffset(view, partition));
    const [block] = view.range(start, blocksPrefix + encodeKeyU48(end), { limit: 1 });
    return block === undefined;
  }
}
