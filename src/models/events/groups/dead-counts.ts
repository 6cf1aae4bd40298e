/** Counts a group's dead letters by error pattern and by due time. */
import { TimeHistogram } from "../topics/time-histogram.ts";
import { normalizeErrorMessage } from "./normalize-error-message.ts";

const PATTERNS_MAX = 1000;
/** The catch-all pattern for errors that exceed the limit on distinct patterns. */
export const CATCH_ALL_ERROR_PATTERN = "*";

/** An entry of the index that orders dead letters by time of death. */
export interface DeadLetterIndexEntry {
  readonly deadAt: number;
  readonly partition: number;
  readonly offset: number;
  readonly due: number;
  /** The beginning of the error message. */
  readonly error: string;
}

export interface ErrorPatternStats {
  count: number;
  /**
   * The earliest time at which an event became a dead letter with this pattern, since `count` was
   * last 0. That dead letter may have been deleted.
   */
  firstAt: number;
  lastAt: number;
  /** The error message of the most recent dead letter. */
  example: string;
}

export class DeadLetterCounts {
  readonly byDueTime = new TimeHistogram();
  readonly byPattern = new Map<string, ErrorPatternStats>();
  /**
   * The number of dead letters that overflowed into CATCH_ALL_ERROR_PATTERN. No pattern is added
   * while it is positive, so that each dead letter is subtracted from the pattern under which it
   * was counted.
   */
  #overflow = 0;
  /**
   * The last computed pattern, cached because consecutive dead letters mostly have the same error.
   */
  #last = { error: "", pattern: "" };

  count({ deadAt, due, error }: DeadLetterIndexEntry, sign: 1 | -1): void {
    this.byDueTime.add(due, sign);
    const pattern = this.patternOf(error);
    if (pattern !== this.#last.pattern) this.#overflow += sign;
    const known = this.byPattern.get(pattern) ?? {
      count: 0,
      firstAt: deadAt,
      lastAt: deadAt,
      example: error,
    };
    known.count += sign;
    if (known.count > 0) this.byPattern.set(pattern, known);
    else this.byPattern.delete(pattern);
    if (sign === -1) return;
    known.firstAt = Math.min(known.firstAt, deadAt);
    if (deadAt < known.lastAt) return;
    known.lastAt = deadAt;
    known.example = error;
  }

  /** Returns the pattern under which the error is counted. */
  patternOf(error: string): string {
    if (error !== this.#last.error) this.#last = { error, pattern: normalizeErrorMessage(error) };
    const { pattern } = this.#last;
    const hasCapacity = this.byPattern.size < PATTERNS_MAX && this.#overflow === 0;
    return hasCapacity || this.byPattern.has(pattern) ? pattern : CATCH_ALL_ERROR_PATTERN;
  }
}
