/** The dead letters of a group, counted by the patterns of their errors and by their due times. */
import { TimeCounts } from "../topics/time-counts.ts";
import { errorPattern } from "./error-pattern.ts";

const PATTERNS_MAX = 1000;
/** Of the errors for which there was no room. */
export const OTHER_ERRORS = "*";

/** A dead letter as the index by time has it. */
export interface DeadEntry {
  readonly deadAt: number;
  readonly partition: number;
  readonly offset: number;
  readonly due: number;
  /** Its beginning. */
  readonly error: string;
}

export interface ErrorCount {
  count: number;
  /** Of all that died since there was none: some may be gone. */
  firstAt: number;
  lastAt: number;
  /** The error of the last one. */
  example: string;
}

export class DeadCounts {
  readonly byDueTime = new TimeCounts();
  readonly byPattern = new Map<string, ErrorCount>();
  /**
   * Letters under OTHER_ERRORS for want of room. No pattern is added while there are some, so that
   * each letter is taken from where it was counted.
   */
  #overflow = 0;
  /** Neighbours mostly have the same error. */
  #last = { error: "", pattern: "" };

  count({ deadAt, due, error }: DeadEntry, sign: 1 | -1): void {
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

  /** The pattern under which the error counts. */
  patternOf(error: string): string {
    if (error !== this.#last.error) this.#last = { error, pattern: errorPattern(error) };
    const { pattern } = this.#last;
    const hasRoom = this.byPattern.size < PATTERNS_MAX && this.#overflow === 0;
    return hasRoom || this.byPattern.has(pattern) ? pattern : OTHER_ERRORS;
  }
}
