/**
 * Tracks whether a follower keeps up with its leader. Under load a follower never has the newest
 * record, so it counts as keeping up if it has a record that was the newest within the last
 * LAG_MS_MAX.
 */
import type { Clock } from "../ports/clock.ts";

const LAG_MS_MAX = 3_000;

export class ReplicaLagTracker {
  readonly #clock: Clock;
  readonly #index: () => number;
  /**
   * The oldest index announced by the leader that the follower has not reached, and its monotonic
   * time.
   */
  #target: { readonly index: number; readonly at: number } | undefined;
  #reachedAt = -Infinity;

  constructor(clock: Clock, index: () => number) {
    this.#clock = clock;
    this.#index = index;
  }

  get keepsUp(): boolean {
    this.#update();
    return this.#clock.monotonic() - this.#reachedAt < LAG_MS_MAX;
  }

  leaderIsAt(index: number): void {
    this.#update();
    // Set the index that the follower must reach if there is none, or if the leader now reports a
    // lower one. In that case the log has lost records, and the old target may never be reached.
    if (index < (this.#target?.index ?? Infinity)) {
      this.#target = { index, at: this.#clock.monotonic() };
    }
  }

  #update(): void {
    if (this.#target === undefined || this.#index() < this.#target.index) return;
    this.#reachedAt = this.#target.at;
    this.#target = undefined;
  }
}
