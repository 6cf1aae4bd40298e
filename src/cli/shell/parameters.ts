/**
 * Defines the parameters of the built-in commands. A parameter has the same meaning in every
 * command that accepts it.
 */
import { limitDefinitions, limitNames } from "../../engine/limits/limit-names.ts";
import type { LimitName, LimitSubjectKind } from "../../engine/limits/limit-names.ts";

/** The type of a parameter, which selects its parser in read-arguments.ts. */
export type ParameterValueKind =
  | "text"
  | "count"
  | "integer"
  | "duration"
  | "time"
  | "bound"
  | "rate"
  | "amount"
  | "size";

export interface Parameter {
  /** The placeholder for the value in usage text. A parameter without one is a switch. */
  readonly form?: string;
  readonly kind?: ParameterValueKind;
  /** The allowed values, if they are restricted. */
  readonly choices?: readonly string[];
  readonly help: string;
}

/** The keyword for each kind of subject that can have limits. */
export const keywordByLimitSubjectKind: Readonly<Record<LimitSubjectKind, string>> = {
  users: "user",
  keys: "key",
  namespaces: "namespace",
  databases: "database",
};

const limitParameters = Object.fromEntries(
  limitNames.map((name): [LimitName, Parameter] => {
    const kinds = limitDefinitions[name].kinds.map((kind) => keywordByLimitSubjectKind[kind]);
    const help = `For: ${kinds.join(", ")}`;
    const isSize = /bytes/i.test(name);
    return [
      name,
      { form: isSize ? "SIZE|none" : "N|none", kind: isSize ? "size" : "amount", help },
    ];
  }),
) as Record<LimitName, Parameter>;

export const builtinParameters = {
  topic: { form: "TOPIC", help: "Only this topic" },
  group: { form: "GROUP", help: "Only this group" },
  schedule: { form: "NAME", help: "Apply to this schedule of the topic" },
  id: { form: "ID", help: "The id of the event or signal" },
  prefix: { form: "TEXT", help: "Only ids with this prefix" },
  text: { form: "TEXT", help: "Search ids, payloads and tags, ignoring case" },
  state: { form: "STATE", help: "pending, waiting, running, done or dead; comma-separated" },
  error: { form: "GLOB", help: "Match the last error; * matches any text" },
  from: { form: "TIME", kind: "bound", help: "Due, failed or started at or after this time" },
  to: { form: "TIME", kind: "bound", help: "Due, failed or started before this time" },
  next: { form: "DURATION", kind: "duration", help: "Within this duration from now" },
  last: { form: "DURATION", kind: "duration", help: "Within this duration before now" },
  order: { form: "ORDER", choices: ["oldest", "newest"], help: "Sort order" },
  limit: { form: "N", kind: "count", help: "Maximum number of items" },
  by: { form: "error", choices: ["error"], help: "Count dead letters by error" },
  bins: { form: "N", kind: "count", help: "Number of time intervals; default 20" },
  in: { form: "DURATION", kind: "duration", help: "Delay from now: 90s, 2h, 1h30m, 3 days" },
  at: { form: "TIME", kind: "time", help: "At this time: 18:00, tomorrow 9:00, RFC 3339" },
  payload: { form: "PAYLOAD", help: "The payload, even if it looks like a keyword or tag" },
  file: { form: "FILE", help: "Read the payload from this file; - is standard input" },
  priority: { form: "N", kind: "integer", help: "-9 to 9; the highest is delivered first" },
  replace: { help: "Replace the unfinished event with this id" },
  all: { help: "Select the whole topic, without a filter" },
  rate: { form: "N/s", kind: "rate", help: "Maximum rate: 10/s, 100/m" },
  count: { help: "Only count the matches; change nothing" },
  action: { form: "ACTION", choices: ["stop", "pause", "resume"], help: "Action on the task" },
  task: { form: "TASK", kind: "count", help: "Task number" },
  every: { form: "DURATION", kind: "duration", help: "Time between updates (default 2s) or steps" },
  query: { form: "QUERY", help: "A PromQL expression" },
  change: { form: "CHANGE", choices: ["set", "remove"], help: "Omit to list the limits" },
  kind: {
    form: "KIND",
    choices: Object.values(keywordByLimitSubjectKind),
    help: "What the limits apply to",
  },
  name: { form: "NAME", help: "Name; for an API key, DATABASE/KEY" },
  cron: { form: "CRON", help: "A cron line in quotes, @daily or @every 90m" },
  jitter: { form: "DURATION", kind: "duration", help: "Delay each run at random by up to this" },
  missed: { form: "POLICY", help: "After a downtime: skip, fire-once or fire-all" },
  overlap: { form: "POLICY", choices: ["allow", "skip"], help: "While the last run is unfinished" },
  wait: { form: "DURATION", kind: "duration", help: "Wait this long for the event to finish" },
  batch: { form: "ID", help: "The id of the batch" },
  workflow: { form: "NAME", help: "The name of the workflow" },
  run: { form: "ID", help: "The id of the run" },
  runState: {
    form: "STATE",
    choices: ["running", "waiting", "completed", "failed", "cancelled"],
    help: "Only runs in this state",
  },
  runAction: {
    form: "ACTION",
    choices: ["start", "cancel", "retry", "fork"],
    help: "Action on the run",
  },
  signal: { form: "SIGNAL", help: "The name of the signal" },
  newest: { help: "Sort newest first, instead of by id" },
  blocked: { help: "Only runs that need a newer worker" },
  version: { form: "N", kind: "integer", help: "Only runs of this version" },
  "no-undo": { help: "Cancel without running the undo functions" },
  force: { help: "Retry even if steps ran after the failure" },
  as: { form: "ID", help: "The id of the fork" },
  step: { form: "NAME", help: "The first step that the fork runs again" },
  ...limitParameters,
  json: { help: "Print JSON Lines" },
  yes: { help: "Do not ask for confirmation" },
} as const satisfies Record<string, Parameter>;

export type ParameterName = keyof typeof builtinParameters;
