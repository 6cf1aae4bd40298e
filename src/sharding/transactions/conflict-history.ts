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
}

export class ConflictHistory {
  /** The shards that have reported a conflict since the last call of nextAttempt(). */
  readonly latest = new Set<number>();
  /** A shard that has reserved rows stays in this set until the conflicts end. */
  readonly #all = new Set<number>();
  #conflicts = 0;

  nextAttempt(): Retry {
    const conflicts = (this.#conflicts = this.latest.size === 0 ? 0 : this.#conflicts + 1);
    if (conflicts <= CONFLICTS_BEFORE_RESERVING) this.#all.clear();
    for (const shard of this.latest) this.#all.add(shard);
    this.latest.clear();
    return { shards: this.#all, conflicts };
  }
}
