/** How continuous queries, subscriptions, bindings and streams are doing; when that is logged. */

export interface StandingReport {
  readonly kind: "continuous query" | "subscription" | "binding" | "stream";
  readonly database: string;
  /** Of a stream: its query. */
  readonly name: string;
  /** Unix ms; absent: it does not run at certain times, or did not yet. */
  readonly lastRun?: number | undefined;
  /** For how long there has been something left to do. */
  readonly lagMs: number;
  /** What went wrong the last time. */
  readonly error?: string | undefined;
}

export type StandingState = Omit<StandingReport, "kind" | "database" | "name">;

/** Names a continuous query, subscription or binding with its database: `"q" on db`. */
export type ShowDefined = (each: { readonly databaseId: number; readonly name: string }) => string;

/** Lags from here on are logged. */
export const LAG_LOGGED_MS = 60_000;
/** What keeps up is hardly ever without any lag: timers call late, and points keep coming. */
const LAG_CAUGHT_UP_MS = 5000;

/** Logs once that something falls behind, and once that it has caught up. */
export class LagWarnings {
  readonly #title: string;
  readonly #warn: (message: string) => void;
  #isBehind = false;

  /** `title`: as messages name it, such as `Subscription "s" on db`. */
  constructor(title: string, warn: (message: string) => void) {
    this.#title = title;
    this.#warn = warn;
  }

  look(lagMs: number): void {
    const isBehind = lagMs >= (this.#isBehind ? LAG_CAUGHT_UP_MS : LAG_LOGGED_MS);
    if (isBehind === this.#isBehind) return;
    this.#isBehind = isBehind;
    const seconds = Math.round(lagMs / 1000);
    this.#warn(`${this.#title} ${isBehind ? `is ${seconds} s behind` : "has caught up"}`);
  }
}
