/**
 * The names of an event's fields, and which others are errors. Programs publish the objects that
 * they have, so other fields are left out. But a mistyped name, or the name that another queue has
 * for a field or an option, must not be: the event would be due now instead of in an hour.
 */
import { invalidArgument, oneOfNames } from "../../../base/invalid-argument.ts";
import { slipFor } from "../../../base/nearest-name.ts";

const names: readonly string[] = ["topic", "id", "at", "in", "payload", "meta", "priority"];

/** Allowed as well: a program that publishes a stored event again passes all of its fields. */
const known: ReadonlySet<string> = new Set([
  ...names,
  "createdAt",
  "partition",
  "offset",
  "deliveryId",
  "attempt",
  "ackTimeoutMs",
  "signal",
  "group",
  "lastError",
  "stack",
  "deadAt",
]);

const oneOf = `one of ${names.join(", ")}`;
const ofTopic =
  "no such field; attempts belong to the topic: configureTopic(topic, { maxAttempts })";
const ofOptions = (name: string): string => {
  return `no such field; it is an option: publish(event, { ${name}: true })`;
};

/** What is expected instead of names that other queues have, in lower case and without "_". */
const ofOtherQueues: ReadonlyMap<string, string> = new Map([
  ...["delay", "delayms", "runin"].map((name) => [name, `${oneOf}; did you mean in?`] as const),
  ...["runat", "scheduledat", "scheduledfor", "startafter"].map((name) => {
    return [name, `${oneOf}; did you mean at?`] as const;
  }),
  ["prio", `${oneOf}; did you mean priority?`],
  ["metadata", `${oneOf}; did you mean meta?`],
  ...["attempts", "maxattempts", "retries", "maxretries", "retrylimit"].map((name) => {
    return [name, ofTopic] as const;
  }),
]);

/** Errors only with the value true: anything else is a field of the program. */
const options: ReadonlySet<string> = new Set(["replace", "allowDuplicate"]);

/** Names of other fields that programs give with their events. */
const harmless = new Set<string>();
const HARMLESS_MAX = 1000;

/** Throws INVALID_ARGUMENT for a name that was meant as a field. */
export function checkNames(event: object): void {
  for (const name in event) {
    if (!known.has(name) && !harmless.has(name)) checkUnknown(event, name);
  }
}

function checkUnknown(event: object, name: string): void {
  const value: unknown = Reflect.get(event, name);
  // One that is undefined is not there.
  if (value === undefined || !Object.hasOwn(event, name)) return;
  if (options.has(name)) {
    if (value === true) throw invalidArgument(`event.${name}`, value, ofOptions(name));
    return;
  }
  // A dead letter has the number of its attempts.
  if (name === "attempts" && "deadAt" in event) return;
  const expected = ofOtherQueues.get(name.toLowerCase().replaceAll("_", ""));
  if (expected !== undefined) throw invalidArgument(`event.${name}`, value, expected);
  if (slipFor(name, names) !== undefined) {
    throw invalidArgument(`event.${name}`, value, oneOfNames(name, names));
  }
  if (harmless.size < HARMLESS_MAX) harmless.add(name);
}
