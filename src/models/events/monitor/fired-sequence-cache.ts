/**
 * Maps times to sequence numbers in a partition's log of due events (the fired log). Each lookup is
 * a binary search over rows, and a client that polls a timeline asks for nearly the same times
 * again, so the results are cached. They stay valid because the shard's clock never goes back, so
 * no entry is added for a past time.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import { firstFiredSequence } from "../topics/fired-log.ts";
import { firstSequenceFiredSince } from "../topics/fired-search.ts";
import type { Partition } from "../topics/partition.ts";
import { binIndexOf } from "../topics/time-histogram.ts";

const KNOWN_MAX = 1024;

export class FiredSequenceCache {
  readonly #partition: Partition;
  /** The cached times in ascending order. `#sequences` has the sequence number for each time. */
  #times: number[] = [];
  #sequences: number[] = [];

  constructor(partition: Partition) {
    this.#partition = partition;
  }

  /**
   * For each of the ascending times, returns the sequence number of the first stored event that
   * fired at or after that time.
   */
  sequencesAt(tip: ReadView, times: readonly number[], shardTime: number): number[] {
    const partition = this.#partition;
    const first = firstFiredSequence(tip, partition);
    if (this.#times.length > KNOWN_MAX) {
      this.#times = [];
      this.#sequences = [];
    }
    return times.map((time) => {
      if (time > shardTime || first === partition.nextSequence) return partition.nextSequence;
      const before = binIndexOf(this.#times, time);
      const low = Math.max(first, this.#sequences[before] ?? 0);
      if (this.#times[before] === time) return low;
      const high = Math.max(low, this.#sequences[before + 1] ?? partition.nextSequence);
      const sequence = firstSequenceFiredSince(tip, partition, { time, low, high });
      this.#times.splice(before + 1, 0, time);
      this.#sequences.splice(before + 1, 0, sequence);
      return sequence;
    });
  }
}
