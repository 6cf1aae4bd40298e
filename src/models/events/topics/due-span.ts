/** Defines due spans: runs of events with consecutive offsets and the same due time. */
import { TimeHistogram } from "./time-histogram.ts";

/**
 * A range of events with consecutive offsets and the same due time, in the due index or about to
 * fire.
 */
export interface DueSpan {
  readonly due: number;
  /** The offset of the first event. */
  readonly offset: number;
  readonly count: number;
}

/**
 * A range of events in the fired log, whose sequence numbers are consecutive like their offsets.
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
