/**
 * Briefly pauses a follower at a given record, so that its rows can be compared with the leader's.
 *
 *   open ── hold() ──> paused ── readAt(index) ──> applies up to `index`, is read ──> open
 *
 * The follower resumes by itself after a timeout, in case the leader has failed.
 */
import { assert } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import type { Clock, Timer } from "../ports/clock.ts";

export class FollowerApplyPauser {
  readonly #clock: Clock;
  readonly #holdMs: number;
  readonly #index: () => number;
  #limit = Infinity;
  /** The record that the follower is applying in slices and cannot stop in, if any. */
  #applying: number | undefined;
  #timer: Timer | undefined;
  #wakeFollower: (() => void) | undefined;
  /**
   * Called with true when the follower reaches the record that readAt() waits for, or with false if
   * the pause ends before that.
   */
  #reader: ((isThere: boolean) => void) | undefined;

  /** `index` gives the newest record that the follower has applied. */
  constructor(clock: Clock, holdMs: number, index: () => number) {
    this.#clock = clock;
    this.#holdMs = holdMs;
    this.#index = index;
  }

  /** Pauses the follower and returns the index of the record after which it stops. */
  hold(): number {
    this.open();
    this.#limit = this.#applying ?? this.#index();
    this.#timer = this.#clock.after(this.#holdMs, () => this.open());
    return this.#limit;
  }

  /**
   * Runs `read` when the follower is exactly at record `index`. Throws UNAVAILABLE if it is past
   * that record or does not reach it in time.
   */
  readAt<T>(index: number, read: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const reader = (isThere: boolean): void => {
        try {
          if (!isThere) throw new CronosError("UNAVAILABLE", `It is not at record ${index}`);
          resolve(read());
        } catch (error) {
          reject(error);
        }
      };
      if (this.#timer === undefined || this.#reader !== undefined) return reader(false);
      this.#reader = reader;
      this.#limit = index;
      this.#wakeFollower?.();
      return this.#readIfReached();
    });
  }

  /**
   * Returns a promise if the follower must wait before applying this record. Call it again after
   * waiting.
   */
  before(index: number): Promise<void> | undefined {
    this.#applying = index <= this.#limit ? index : undefined;
    if (this.#applying !== undefined) return undefined;
    assert(this.#timer !== undefined, "A gate that holds a follower must have a time limit");
    return new Promise((resolve) => (this.#wakeFollower = resolve));
  }

  /** The follower must call this after applying each record. */
  applied(): void {
    this.#applying = undefined;
    this.#readIfReached();
  }

  #readIfReached(): void {
    if (this.#reader !== undefined && this.#index() >= this.#limit) this.open();
  }

  open(): void {
    const reader = this.#reader;
    const isThere = this.#index() === this.#limit;
    this.#timer?.cancel();
    this.#timer = this.#reader = undefined;
    this.#limit = Infinity;
    reader?.(isThere);
    this.#wakeFollower?.();
  }
}
