/**
 * The library's interface to alert and recording rules. It runs InfluxQL statements, so that all
 * protocols have the same behaviour and permissions.
 */
import { CronosError, isCronosError } from "../../../base/errors.ts";
import type { Statement } from "../../../influxql/ast.ts";
import type { SeriesRow } from "../results/series-rows.ts";

/** The alert and recording rules of a time series database. */
export interface SeriesRulesApi {
  /** Creates or replaces one alert rule. It is stored as a rule file with the rule's name. */
  set(rule: AlertRule): Promise<void>;
  /**
   * Creates or replaces a rule file in Prometheus' format. `topic` receives the events of its alerts.
   * Rejects with INVALID_ARGUMENT, and changes nothing, if any rule is invalid.
   */
  load(name: string, yaml: string, options?: { readonly topic?: string }): Promise<void>;
  /** Removes a rule file, if it exists. Its firing alerts are then resolved. */
  remove(name: string): Promise<void>;
  /** Lists the rules with their states. */
  list(): Promise<readonly RuleInfo[]>;
  /** Lists the pending and firing alerts. */
  alerts(): Promise<readonly ActiveAlert[]>;
}

/** An alert rule. Durations are written as in PromQL, such as "30s" or "1h30m". */
export interface AlertRule {
  readonly name: string;
  /** PromQL, or an InfluxQL SELECT. Each series of the result is an alert. */
  readonly query: string;
  /** The topic that receives an `AlertEvent` when an alert fires or resolves. */
  readonly topic: string;
  /** How long the query must return a series before its alert fires. Default: "0s". */
  readonly for?: string;
  /** How long a series must be missing before its alert resolves. Default: "0s". */
  readonly keepFiringFor?: string;
  /** The time between evaluations. Default: "1m". */
  readonly interval?: string;
  /** Templates of additional labels. */
  readonly labels?: Readonly<Record<string, string>>;
  /** Templates of descriptions, such as "{{ $labels.room }} has {{ $value }} degrees". */
  readonly annotations?: Readonly<Record<string, string>>;
}

/** The JSON payload of an alert's event. Times are Unix ms. */
export interface AlertEvent {
  readonly status: "firing" | "resolved";
  /** The same in both events of an alert. Their ids are `${alertId}-${status}`. */
  readonly alertId: string;
  readonly database: string;
  readonly rule: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  /** The value with which the alert fired, or null if it was not finite. */
  readonly value: number | null;
  /** When the query first returned the series. */
  readonly activeAt: number;
  readonly firedAt: number;
  readonly resolvedAt?: number;
  /** True if the alert was resolved because its rule or database was removed. */
  readonly removed?: boolean;
}

/** A rule and its state. */
export interface RuleInfo {
  readonly name: string;
  /** A recording rule is always "inactive". */
  readonly state: "inactive" | "pending" | "firing";
  /** The number of firing alerts. */
  readonly firing: number;
  /** The number of pending alerts. */
  readonly pending: number;
  /** Why the last evaluation failed. */
  readonly error?: string;
  readonly kind: "alert" | "record";
  readonly file: string;
  readonly group: string;
  readonly topic?: string;
  readonly query: string;
  readonly intervalMs: number;
  readonly forMs: number;
  readonly keepFiringForMs: number;
  /** The group's limit of series for each rule, or 0. */
  readonly limit: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
  /** Unix ms of the last evaluation since the database was opened. */
  readonly evaluatedAt?: number;
  /** How long that evaluation took. */
  readonly evaluationMs?: number;
  readonly id: string;
}

/** A pending or firing alert. Times are Unix ms. */
export interface ActiveAlert {
  readonly rule: string;
  readonly state: "pending" | "firing";
  /** The value of the latest evaluation that returned the series. */
  readonly value: number;
  readonly labels: Readonly<Record<string, string>>;
  /** The annotations as of the last change of `state`. */
  readonly annotations: Readonly<Record<string, string>>;
  readonly activeAt: number;
  readonly firedAt?: number;
  readonly alertId: string;
  readonly ruleId: string;
}

export function createRulesApi(
  run: (statement: Statement) => Promise<readonly SeriesRow[]>,
  database: string,
): SeriesRulesApi {
  const load: SeriesRulesApi["load"] = async (name, yaml, { topic = "" } = {}) => {
    // A string of InfluxQL cannot contain a carriage return.
    const text = yaml.replaceAll(/\r\n?/g, "\n");
    await run({ kind: "create rules", name, database, topic, text });
  };
  return {
    load,
    set: async ({ name, query, topic, interval, keepFiringFor, ...rest }) => {
      const rule = { alert: name, expr: query, keep_firing_for: keepFiringFor, ...rest };
      const file = JSON.stringify({ groups: [{ name, interval, rules: [rule] }] });
      await load(name, file, { topic }).catch((error: unknown) => {
        throw withoutFilePosition(error, name);
      });
    },
    remove: async (name) => {
      await run({ kind: "drop rules", name, database });
    },
    list: async () => (await run({ kind: "show rules", database })).map(decodeRow<RuleInfo>),
    alerts: async () => (await run({ kind: "show alerts", database })).map(decodeRow<ActiveAlert>),
  };
}

/** Rewords an error about the file that set() generates, which its caller has never seen. */
function withoutFilePosition(error: unknown, name: string): unknown {
  if (!isCronosError(error, "INVALID_ARGUMENT")) return error;
  const group = `: group "${name}", `;
  const at = error.message.indexOf(group);
  if (at < 0) return error;
  const problem = error.message
    .slice(at + group.length)
    .replace(`rule "${name}", `, "")
    .replace(/^expr:/, "query:")
    .replace(/^keep_firing_for:/, "keepFiringFor:");
  return new CronosError(error.code, `Invalid rule "${name}", ${problem}`);
}

/** Reverses the encoding of show-rules.ts. */
function decodeRow<T>(row: SeriesRow): T {
  const members = Object.entries(row).flatMap(([name, cell]): [string, unknown][] => {
    if (cell === null) return [];
    if (name === "labels" || name === "annotations") return [[name, JSON.parse(String(cell))]];
    return [[name, name === "value" ? Number(cell) : cell]];
  });
  return Object.fromEntries(members) as T;
}
