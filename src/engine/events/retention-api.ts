/** The options and the result of EventsApi.runRetention(). */

/** Options of runRetention(). */
export interface RetentionOptions {
  readonly topic?: string;
  readonly partition?: number;
  /**
   * Overrides the topic's `retentionMs` for this run. Unlike in that setting, 0 removes every event
   * that can be removed, and Infinity means no limit.
   */
  readonly maxAgeMs?: number;
  /** Overrides the topic's `retentionBytes`. 0 and Infinity work as in `maxAgeMs`. */
  readonly maxBytes?: number;
  /** Events at or above this offset are kept. */
  readonly minOffset?: number;
}

/** The result of runRetention(). */
export interface RetentionResult {
  readonly eventsRemoved: number;
  readonly bytesFreed: number;
  /**
   * Due events that cannot be removed yet, whatever their age: a group has not finished them or an
   * earlier event of their partition, or their topic has no group.
   */
  readonly eventsHeldBack: number;
}
