/** Status reports and lag warnings for continuous queries, subscriptions, bindings and streams. */

export interface SeriesTaskReport {
  readonly kind: "continuous query" | "subscription" | "binding" | "stream" | "rule group";
  readonly database: string;
  /** The name of the definition, or the query text of a stream. */
  readonly name: string;
  /**
   * The time of the last run in Unix ms. It is absent if the task has no schedule or has not run
   * yet.
   */
  readonly lastRun?: number | undefined;
  /** The time since the task was last up to date. */
  readonly lagMs: number;
  /** The error of the last attempt, if it failed. */
  readonly error?: string | undefined;
}

export type SeriesTaskStatus = Omit<SeriesTaskReport, "kind" | "database" | "name">;

/** Names a continuous query, subscription or binding with its database: `"q" on db`. */
export type SeriesTaskNameFormatter = (each: {
  readonly databaseId: number;
  readonly name: string;
}) => string;

/** The lag at which a warning is logged. */
export const TASK_LAG_WARNING_MS = 60_000;
/**
 * The lag below which a task has caught up. It is above zero because timers fire late and points
 * keep arriving.
 */
const LAG_CAUGHT_UP_MS = 5000;

/** Logs once when a task falls behind, and once when it has caught up. */
export class TaskLagLogger {
  readonly #title: string;
  readonly #warn: (message: string) => void;
  #isBehind = false;

  /** `title` names the task in messages, such as `Subscription "s" on db`. */
  constructor(title: string, warn: (message: string) => void) {
    this.#title = title;
    this.#warn = warn;
  }

  check(lagMs: number): void {
    const isBehind = lagMs >= (this.#isBehind ? LAG_CAUGHT_UP_MS : TASK_LAG_WARNING_MS);
    if (isBehind === this.#isBehind) return;
    this.#isBehind = isBehind;
    const seconds = Math.round(lagMs / 1000);
    this.#warn(`${this.#title} ${isBehind ? `is ${seconds} s behind` : "has caught up"}`);
  }
}
