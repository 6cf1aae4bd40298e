/**
 * Checks the field names of an event object. Applications often publish objects with extra fields,
 * so unknown fields are ignored. But a mistyped name, or the name that another queue uses for a
 * field or option, is an error: ignoring it could make an event due now instead of in an hour.
 */
import { invalidArgumentError, describeValidNames } from "../../../base/invalid-argument.ts";
import { correctObviousTypo } from "../../../base/nearest-name.ts";

const names: readonly string[] = ["topic", "id", "at", "in", "payload", "meta", "priority"];

/**
 * All accepted names. They include a stored event's fields, since programs republish such events.
 */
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
const topicSettingHint =
  "no such field; attempts belong to the topic: configureTopic(topic, { maxAttempts })";
const publishOptionHint = (name: string): string => {
  return `no such field; it is an option: publish(event, { ${name}: true })`;
};

/** The hints for field names that other queues use, keyed in lower case and without "_". */
const otherQueueHints: ReadonlyMap<string, string> = new Map([
  ...["delay", "delayms", "runin"].map((name) => [name, `${oneOf}; did you mean in?`] as const),
  ...["runat", "scheduledat", "scheduledfor", "startafter"].map((name) => {
    return [name, `${oneOf}; did you mean at?`] as const;
  }),
  ["prio", `${oneOf}; did you mean priority?`],
  ["metadata", `${oneOf}; did you mean meta?`],
  ...["attempts", "maxattempts", "retries", "maxretries", "retrylimit"].map((name) => {
    return [name, topicSettingHint] as const;
  }),
]);

/**
 * The options of publish() that callers may put on the event by mistake. An event that sets one of
 * them to true is rejected.
 */
const options: ReadonlySet<string> = new Set(["replace", "allowDuplicate"]);

/** A cache of extra field names that were already found to be harmless. */
const harmless = new Set<string>();
const HARMLESS_MAX = 1000;

/** Throws INVALID_ARGUMENT if the event has a field that looks like a mistake for a known field. */
export function checkEventFieldNames(event: object): void {
  for (const name in event) {
    if (!known.has(name) && !harmless.has(name)) checkUnknown(event, name);
  }
}

function checkUnknown(event: object, name: string): void {
  const value: unknown = Reflect.get(event, name);
  // Treat undefined and inherited fields as absent.
  if (value === undefined || !Object.hasOwn(event, name)) return;
  if (options.has(name)) {
    if (value === true) throw invalidArgumentError(`event.${name}`, value, publishOptionHint(name));
    return;
  }
  // A republished dead letter legitimately has an `attempts` field.
  if (name === "attempts" && "deadAt" in event) return;
  const expected = otherQueueHints.get(name.toLowerCase().replaceAll("_", ""));
  if (expected !== undefined) throw invalidArgumentError(`event.${name}`, value, expected);
  if (correctObviousTypo(name, names) !== undefined) {
    throw invalidArgumentError(`event.${name}`, value, describeValidNames(name, names));
  }
  if (harmless.size < HARMLESS_MAX) harmless.add(name);
}
