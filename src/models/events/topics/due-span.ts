/** Defines due spans: runs of events with consecutive offsets and the same due time. */
import { TimeHistogram } from "./time-histogram.ts";

/**
 * A range of events with consecutive offsets and the same due time that are pending or about to
 * fire.
 */
export interface DueSpan {
  readonly due: number;
  /** The offset of the first event. */
  readonly offset: number;
  readonly count: number;
}

/**
 * A range of events that have fired. Their sequence numbers (positions in firing order) are
 * consecutive, like their offsets.
 */
export interface FiredSpan extends DueSpan {
  /** The sequence number of the first event. */
  readonly sequence: number;
}

/** Counts the pending events of a topic by due time. */
export class DueTimeHistogram extends TimeHistogram {
  count({ due, count }: DueSpan, sign: 1 | -1): void {
    this.add(due, sign * count);
  }
}
