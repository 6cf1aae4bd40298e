/**
 * Stores the coverage of the dedup index, with a checkpoint of each partition. The ids of one table
 * can belong to a hundred thousand partitions, so most of those may follow in later operations.
 * A coverage that is behind only makes the next start read more blocks.
 */
import type { Transaction } from "../../../shard/transaction.ts";
import type { TopicCatalog } from "../topics/catalog.ts";
import { putPartitionCheckpoint } from "../topics/partition-checkpoint.ts";
import type { Partition } from "../topics/partition.ts";
import { dedupIndexedOffsetKey } from "../topics/rows.ts";

/** About 4 ms of work. */
export const COVERED_PARTITIONS_PER_OPERATION = 512;

/** A partition, and the offset below which all of its ids are in segments. */
export type CoveredOffset = readonly [partition: Partition, offset: number];

export class CoverageWriter {
  readonly #catalog: TopicCatalog;
  readonly #waiting = new Map<Partition, number>();

  constructor(catalog: TopicCatalog) {
    this.#catalog = catalog;
  }

  get hasWork(): boolean {
    return this.#waiting.size > 0;
  }

  get stepsLeft(): number {
    return Math.ceil(this.#waiting.size / COVERED_PARTITIONS_PER_OPERATION);
  }

  /** Stores a few offsets in `tx`. More of them wait for step(). */
  store(tx: Transaction, offsets: readonly CoveredOffset[]): void {
    // An offset that waits must not overwrite a newer one.
    if (!this.hasWork && offsets.length <= COVERED_PARTITIONS_PER_OPERATION)
      return offsets.forEach((covered) => this.#put(tx, covered));
    tx.onApplied(() => {
      for (const [partition, offset] of offsets) this.#waiting.set(partition, offset);
    });
  }

  /**
   * Stores the next offsets, and returns the partitions that it has given up on. Those are held by a
   * sliced commit, which would have to start again after each step.
   */
  step(tx: Transaction): Partition[] {
    const taken: Partition[] = [];
    for (const [partition, offset] of this.#waiting) {
      if (partition.topic.isHeld !== true) this.#put(tx, [partition, offset]);
      if (taken.push(partition) === COVERED_PARTITIONS_PER_OPERATION) break;
    }
    tx.onApplied(() => taken.forEach((partition) => this.#waiting.delete(partition)));
    return taken.filter(({ topic }) => topic.isHeld === true);
  }

  /** Must be called after a rollback, which may have lost the segment or the covered events. */
  clear(): void {
    this.#waiting.clear();
  }

  #put(tx: Transaction, [partition, offset]: CoveredOffset): void {
    const { topic, number } = partition;
    if (this.#catalog.find(topic.ref) !== topic) return;
    tx.reserve(dedupIndexedOffsetKey(topic.id, number), 6).writeUIntLE(offset, 0, 6);
    putPartitionCheckpoint(tx, partition);
  }
}
