/**
 * Whether a follower keeps up with its leader. Under load it never has the leader's newest record,
 * so it is enough that it has a record that was the newest a moment ago.
 */
import type { Clock } from "../ports/clock.ts";

const LAG_MS_MAX = 3_000;

export class ReplicaProgress {
  readonly #clock: Clock;
  readonly #index: () => number;
  /** The oldest announcement of the leader that the follower has not reached; monotonic ms. */
  #target: { readonly index: number; readonly at: number } | undefined;
  #reachedAt = -Infinity;

  constructor(clock: Clock, index: () => number) {
    this.#clock = clock;
    this.#index = index;
  }

  get keepsUp(): boolean {
    this.#look();
    return this.#clock.monotonic() - this.#reachedAt < LAG_MS_MAX;
  }

  leaderIsAt(index: number): void {
    this.#look();
    // A lower index: the log has lost records, and the old target may never be reached.
    if (index < (this.#target?.index ?? Infinity)) {
      this.#target = { index, at: this.#clock.monotonic() };
    }
  }

  #look(): void {
    if (this.#target === undefined || this.#index() < this.#target.index) return;
    this.#reachedAt = this.#target.at;
    this.#target = undefined;
  }
}
