/** The stored forms of continuous queries, subscriptions, bindings and API keys. */

/** The start and exclusive end of a time span, as decimal strings of Unix nanoseconds. */
export type StoredTimeSpan = readonly [from: string, to: string];

/** The stored row of a continuous query. continuous-runner.ts describes its progress fields. */
export interface StoredContinuousQuery {
  /** The complete CREATE CONTINUOUS QUERY statement. */
  readonly text: string;
  /**
   * The time of the last run as a decimal string of Unix nanoseconds, or "" before the first run.
   */
  readonly ran: string;
  readonly done: string;
  readonly seen: number;
  /** The time spans that received late points and have not been recomputed yet. */
  readonly late?: readonly StoredTimeSpan[] | undefined;
  /** Whether points in computed windows may have been replaced, which can remove results. */
  readonly readsReplacements?: true | undefined;
  /**
   * Whether the query has no GROUP BY time. point-copy-query-runner.ts then runs it, starting after
   * record `seen`.
   */
  readonly copies?: boolean;
  /** The owner's name as a binary string. Without an owner, the query runs as the server. */
  readonly user?: string | undefined;
}

export interface StoredSubscription {
  readonly policy: string;
  readonly mode: "ALL" | "ANY";
  readonly destinations: readonly string[];
  /** An InfluxQL condition that selects the points to send. If omitted, all points are sent. */
  readonly condition?: string;
  /** The last log record that each destination has accepted. */
  readonly positions?: Readonly<Record<string, number>>;
  /** The owner's name as a binary string. Without an owner, the subscription runs as the server. */
  readonly user?: string | undefined;
}

/** The stored row of a binding. `text` is its CREATE statement in canonical form. */
export interface StoredSeriesBinding {
  readonly text: string;
  /** The owner's name as a binary string. Without an owner, the binding runs as the server. */
  readonly user?: string | undefined;
}

/** The stored row of an API key, which does not contain the secret. */
export interface StoredApiKey {
  readonly access: "READ" | "WRITE";
  /**
   * A regular expression for the measurements that the key may access. If omitted, it may access
   * all.
   */
  readonly pattern?: string;
  /** SHA-256 of the key, in hexadecimal. */
  readonly hash: string;
  /** The creation time in Unix ms. */
  readonly created: number;
}

/** A rule file after parsing. */
export interface StoredRuleFile {
  /** A hash of the other fields. */
  readonly revision: string;
  /** The topic of the alerts, or "" if the file has only recording rules. */
  readonly topic: string;
  readonly user?: string | undefined;
  readonly groups: readonly StoredRuleGroup[];
}

export interface StoredRuleGroup {
  readonly name: string;
  readonly intervalMs: number;
  readonly offsetMs: number;
  /** The maximum number of series of each rule, or 0 for the default. */
  readonly limit: number;
  readonly rules: readonly StoredRule[];
}

export interface StoredRule {
  /** A reloaded rule with the same id keeps its alerts. */
  readonly id: string;
  readonly kind: "alert" | "record";
  readonly name: string;
  readonly query: string;
  readonly forMs: number;
  readonly keepFiringForMs: number;
  /** The labels of the rule and of its group. */
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}
