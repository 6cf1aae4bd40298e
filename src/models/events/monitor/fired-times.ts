/**
 * Where the fired log of a partition was at a time. That is a binary search through rows, and who
 * polls a timeline asks for nearly the same times again and again: so the answers are kept. They
 * stay true, since shard time does not go back.
 */
import type { ReadView } from "../../../store/base-tree.ts";
import { firstSequence } from "../topics/fired.ts";
import { firstSequenceSince } from "../topics/fired-place.ts";
import type { Partition } from "../topics/partition.ts";
import { binOf } from "../topics/time-counts.ts";

const KNOWN_MAX = 1024;

export class FiredTimes {
  readonly #partition: Partition;
  /** Ascending, and the sequence of each. */
  #times: number[] = [];
  #sequences: number[] = [];

  constructor(partition: Partition) {
    this.#partition = partition;
  }

  /** For each of the ascending times: the first stored event that fired then or later. */
  sequencesAt(tip: ReadView, times: readonly number[], shardTime: number): number[] {
    const partition = this.#partition;
    const first = firstSequence(tip, partition);
    if (this.#times.length > KNOWN_MAX) {
      this.#times = [];
      this.#sequences = [];
    }
    return times.map((time) => {
      if (time > shardTime || first === partition.nextSequence) return partition.nextSequence;
      const before = binOf(this.#times, time);
      const low = Math.max(first, this.#sequences[before] ?? 0);
      if (this.#times[before] === time) return low;
      const high = Math.max(low, this.#sequences[before + 1] ?? partition.nextSequence);
      const sequence = firstSequenceSince(tip, partition, { time, low, high });
      this.#times.splice(before + 1, 0, time);
      this.#sequences.splice(before + 1, 0, sequence);
      return sequence;
    });
  }
}
