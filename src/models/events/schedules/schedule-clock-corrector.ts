/**
 * Recomputes the next instants of schedules after the wall clock was set back or the time zone
 * database changed. schedule-progress.ts has the rules.
 *
 * Schedules are checked in small batches, so that a hundred thousand of them do not block other
 * work.
 */
import { isCronosError } from "../../../base/errors.ts";
import type { Key } from "../../../base/key.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { AlarmTarget } from "../timing/alarm.ts";
import { correctScheduleForClock } from "./schedules.ts";
import type { NextScheduleRun } from "./schedules.ts";

/** The maximum number of schedules that one operation recomputes (a few milliseconds of work). */
const COMPUTED_MAX = 50;

export interface ScheduleClockCorrectorOptions {
  readonly alarm: {
    set(sleeper: AlarmTarget, at: number): void;
    cancel(sleeper: AlarmTarget): void;
  };
  readonly clock: Pick<Clock, "now">;
  /** Runs an operation; resolves when it is durable. */
  readonly execute: (operation: (tx: Transaction) => void) => Promise<void>;
  /** Called with the next occurrence of each schedule that was recomputed. */
  readonly onPlace: (nextRun: NextScheduleRun) => void;
  /** Called when an operation fails. Returns the delay in ms before the next try. */
  readonly onError: (error: unknown) => number;
}

export class ScheduleClockCorrector implements AlarmTarget {
  readonly #options: ScheduleClockCorrectorOptions;
  /**
   * The schedules to check, each with whether it was computed with the current time zone database.
   */
  readonly #unchecked = new Map<Key, boolean>();

  constructor(options: ScheduleClockCorrectorOptions) {
    this.#options = options;
  }

  /** Queues these schedules for a check, which starts in the next tick of the event loop. */
  queueCheck(nextRuns: Iterable<Pick<NextScheduleRun, "key" | "isZoned">>): void {
    const { alarm, clock } = this.#options;
    for (const { key, isZoned } of nextRuns) this.#unchecked.set(key, isZoned);
    if (this.#unchecked.size > 0) alarm.set(this, clock.now());
  }

  /** Cancels the queued check of a schedule, for example because it was deleted. */
  cancelCheck(key: Key): void {
    this.#unchecked.delete(key);
  }

  /** Checks the next batch of queued schedules. */
  wake(): void {
    if (this.#unchecked.size > 0) void this.#runCheck();
  }

  close(): void {
    this.#unchecked.clear();
    this.#options.alarm.cancel(this);
  }

  async #runCheck(): Promise<void> {
    const { alarm, clock, execute, onError, onPlace } = this.#options;
    let waitMs = 0;
    try {
      await execute((tx) => {
        const { keys, places } = this.#correctBatch(tx);
        tx.onApplied(() => {
          for (const key of keys) this.#unchecked.delete(key);
          for (const nextRun of places) onPlace(nextRun);
        });
      });
    } catch (error) {
      // Nothing needs to be queued again here. If the write was applied and then rolled back, all
      // schedules are reloaded, which queues them for a check.
      waitMs = onError(error);
    }
    if (this.#unchecked.size > 0) alarm.set(this, clock.now() + waitMs);
  }

  /**
   * Checks one batch. Returns the keys that were checked and the next runs that were recomputed.
   */
  #correctBatch(tx: Transaction): { readonly keys: Key[]; readonly places: NextScheduleRun[] } {
    // `tx.now` is the highest wall-clock time seen so far, so it is ahead of the clock only if the
    // clock was set back.
    const isSetBack = tx.now > this.#options.clock.now();
    const keys: Key[] = [];
    const nextRuns: NextScheduleRun[] = [];
    for (const [key, isZoned] of this.#unchecked) {
      if (nextRuns.length === COMPUTED_MAX) break;
      keys.push(key);
      const nextRun = isZoned && !isSetBack ? undefined : this.#correct(tx, key);
      if (nextRun !== undefined) nextRuns.push(nextRun);
    }
    return { keys, places: nextRuns };
  }

  #correct(tx: Transaction, key: Key): NextScheduleRun | undefined {
    try {
      return correctScheduleForClock(tx, key, this.#options.clock.now());
    } catch (error) {
      // Skip a schedule whose time zone this Node version does not know. The error is reported when
      // the schedule is due.
      if (isCronosError(error, "INVALID_ARGUMENT")) return undefined;
      throw error;
    }
  }
}
