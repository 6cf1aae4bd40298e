/** Defines due spans: runs of events with consecutive offsets and the same due time. */
import { TimeHistogram } from "./time-counts.ts";

/** A span in the due index, or about to fire. */
export interface DueSpan {
  readonly due: number;
  /** The offset of the first event. */
  readonly offset: number;
  readonly count: number;
}

/** A span in the fired log. Its events also have consecutive sequence numbers. */
export interface FiredSpan extends DueSpan {
  /** The sequence number of the first event. */
  readonly sequence: number;
}

/** Counts the pending events of a topic by due time. */
export class DueCounts extends TimeHistogram {
  count({ due, count }: DueSpan, sign: 1 | -1): void {
    this.add(due, sign * count);
  }
}
