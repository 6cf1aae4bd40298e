/**
 * The events model's reports for metrics. Called on hot paths; must never throw.
 */
export interface EventsListener {
  delivered(events: number): void;
  acknowledged(events: number): void;
  /** Given back by a consumer, or timed out. */
  failed(events: number): void;
  timedOut(events: number): void;
  /** Attempts used up. */
  died(events: number): void;
  /** Occurrences of recurring schedules were published. */
  scheduleRuns(runs: number): void;
  /** A schedule could not publish; it is tried again. */
  scheduleFailed(error: unknown): void;
  /** A quota has rejected a run of a schedule. */
  scheduleRefused(message: string): void;
  /** Something that an operator should know, and that fails no request. */
  warn(message: string): void;
  /** Removed by retention. */
  removed(events: number): void;
  /** `count` events were delivered for the first time, so many ms after they were due. */
  fireLag(lagMs: number, count: number): void;
}
