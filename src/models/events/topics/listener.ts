/**
 * Defines the callbacks through which the events model reports metrics and warnings. They run on
 * hot paths and must never throw.
 */
export interface EventMetricsListener {
  /** Counts the events of a publish once it is durable. Either number may be 0. */
  published(stored: number, duplicates: number): void;
  /** Counts cancelled and replaced events once their removal is durable. */
  cancelled(events: number): void;
  delivered(events: number): void;
  acknowledged(events: number): void;
  /** Counts events that a consumer rejected or that timed out. */
  failed(events: number): void;
  timedOut(events: number): void;
  /** Counts events that became dead letters. */
  died(events: number): void;
  /** Counts the published occurrences of recurring schedules. */
  scheduleRuns(runs: number): void;
  /** Reports that a schedule could not publish. It will be retried. */
  scheduleFailed(error: unknown): void;
  /** Reports that a quota has rejected a run of a schedule. */
  scheduleRefused(message: string): void;
  /** Reports a problem that an operator should know about, but that fails no request. */
  warn(message: string): void;
  /** Counts events that retention removed. */
  removed(events: number): void;
  /** Reports that `count` events were first delivered `lagMs` after they were due. */
  fireLag(lagMs: number, count: number): void;
}
