/**
 * Due spans: events with consecutive offsets and the same due time.
 */
import { TimeCounts } from "./time-counts.ts";

/** A span in the due index, or about to fire. */
export interface DueSpan {
  readonly due: number;
  /** Offset of the first event. */
  readonly offset: number;
  readonly count: number;
}

/** A span that fired: its events have consecutive sequences too. */
export interface FiredSpan extends DueSpan {
  /** Sequence of the first event. */
  readonly sequence: number;
}

/** The pending events of a topic by their due times. */
export class DueCounts extends TimeCounts {
  count({ due, count }: DueSpan, sign: 1 | -1): void {
    this.add(due, sign * count);
  }
}
