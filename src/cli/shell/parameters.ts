/** The parameters of the plain words. One that several words have means the same in all of them. */
import { limitDefinitions, limitNames } from "../../engine/limits/limit-names.ts";
import type { LimitName, SubjectKind } from "../../engine/limits/limit-names.ts";

/** How a value is read; see read-arguments.ts. */
export type ValueKind =
  "text" | "count" | "integer" | "duration" | "time" | "bound" | "rate" | "amount" | "size";

export interface Parameter {
  /** Its value in a usage line; without one it is a switch. */
  readonly form?: string;
  readonly kind?: ValueKind;
  /** The only values that it takes. */
  readonly choices?: readonly string[];
  readonly help: string;
}

/** Who can have limits, as it is typed. */
export const subjectWords: Readonly<Record<SubjectKind, string>> = {
  users: "user",
  keys: "key",
  namespaces: "namespace",
  databases: "database",
};

const ofLimits = Object.fromEntries(
  limitNames.map((name): [LimitName, Parameter] => {
    const kinds = limitDefinitions[name].kinds.map((kind) => subjectWords[kind]);
    const help = `For: ${kinds.join(", ")}`;
    const isSize = /bytes/i.test(name);
    return [
      name,
      { form: isSize ? "SIZE|none" : "N|none", kind: isSize ? "size" : "amount", help },
    ];
  }),
) as Record<LimitName, Parameter>;

export const parameters = {
  topic: { form: "TOPIC", help: "Only this topic" },
  group: { form: "GROUP", help: "Only this group" },
  schedule: { form: "NAME", help: "A schedule of the topic instead" },
  id: { form: "ID", help: "The id of the event" },
  prefix: { form: "TEXT", help: "Ids that begin with this" },
  text: { form: "TEXT", help: "In the id, the payload or a tag, in any letter case" },
  state: { form: "STATE", help: "pending, waiting, running, done or dead; several with commas" },
  error: { form: "GLOB", help: "The last error, with * for any text" },
  from: { form: "TIME", kind: "bound", help: "Due, or dead, at this time or later" },
  to: { form: "TIME", kind: "bound", help: "Due, or dead, before this time" },
  next: { form: "DURATION", kind: "duration", help: "From now until so much later" },
  last: { form: "DURATION", kind: "duration", help: "From so long ago until now" },
  order: { form: "ORDER", choices: ["oldest", "newest"], help: "Which come first" },
  limit: { form: "N", kind: "count", help: "At most so many" },
  by: { form: "error", choices: ["error"], help: "Count them by error" },
  bins: { form: "N", kind: "count", help: "So many spans of time; default 20" },
  in: { form: "DURATION", kind: "duration", help: "So long from now: 90s, 2h, 1h30m, 3 days" },
  at: { form: "TIME", kind: "time", help: "At this time: 18:00, tomorrow 9:00, RFC 3339" },
  payload: { form: "PAYLOAD", help: "The payload, whatever it looks like" },
  file: { form: "FILE", help: "The payload is in this file; - is standard input" },
  priority: { form: "N", kind: "integer", help: "-9 to 9; the highest is delivered first" },
  replace: { help: "Replace the event with this id, unless it is done" },
  all: { help: "All of the topic, without a condition" },
  rate: { form: "N/s", kind: "rate", help: "At this pace: 10/s, 100/m" },
  count: { help: "Only say how many it would be" },
  action: { form: "ACTION", choices: ["stop", "pause", "resume"], help: "What to do with it" },
  job: { form: "JOB", kind: "count", help: "Its number" },
  every: { form: "DURATION", kind: "duration", help: "How often it looks; default 2s" },
  change: { form: "CHANGE", choices: ["set", "remove"], help: "Without it they are listed" },
  kind: { form: "KIND", choices: Object.values(subjectWords), help: "Whose limits" },
  name: { form: "NAME", help: "Of a key: DATABASE/KEY" },
  ...ofLimits,
  json: { help: "Write lines of JSON" },
  yes: { help: "Do not ask" },
} as const satisfies Record<string, Parameter>;

export type ParameterName = keyof typeof parameters;
