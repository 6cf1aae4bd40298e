/**
 * Counts a client's consecutive conflicts over all shards. A commit stops at its first conflict, so
 * no shard sees them all. If each counted alone, two shards with hot rows would abort a transaction
 * in turns, and never reserve its rows in the same attempt (row-reservations.ts).
 */
import { CONFLICTS_BEFORE_RESERVING } from "../../shard/row-reservations.ts";

interface Retry {
  /** The shards on which the attempt gets retry priority. */
  readonly shards: ReadonlySet<number>;
  readonly conflicts: number;
  /** The shards that the aborted attempt needed, on which this one begins. */
  readonly wanted: Iterable<number>;
  /** Whether an attempt has failed for lack of one snapshot of these shards. */
  readonly needsOneSnapshot: boolean;
}

export class ConflictHistory {
  /** The shards that have reported a conflict since the last call of nextAttempt(). */
  readonly latest = new Set<number>();
  /** A shard that has reserved rows stays in this set until the conflicts end. */
  readonly #all = new Set<number>();
  #conflicts = 0;
  #wanted: Iterable<number> | undefined;
  #needsOneSnapshot = false;
  readonly #firstCount: number;

  /** With `reservesAtOnce`, the first retry already reserves its rows. */
  constructor({ reservesAtOnce = false } = {}) {
    this.#firstCount = reservesAtOnce ? CONFLICTS_BEFORE_RESERVING : 1;
  }

  aborted(wanted: Iterable<number>, needsOneSnapshot: boolean): void {
    this.#wanted = wanted;
    this.#needsOneSnapshot ||= needsOneSnapshot;
  }

  nextAttempt(): Retry {
    const next = Math.max(this.#conflicts + 1, this.#firstCount);
    const conflicts = (this.#conflicts = this.latest.size === 0 ? 0 : next);
    if (conflicts <= CONFLICTS_BEFORE_RESERVING) this.#all.clear();
    for (const shard of this.latest) this.#all.add(shard);
    this.latest.clear();
    const wanted = this.#wanted ?? [];
    const needsOneSnapshot = (this.#needsOneSnapshot &&= this.#wanted !== undefined);
    this.#wanted = undefined;
    return { shards: this.#all, conflicts, wanted, needsOneSnapshot };
  }
}
