/**
 * Converts an event to the line of line protocol that a binding (CREATE BINDING) writes. Tags and
 * fields are looked up by name in the JSON payload, and then in the event's metadata.
 * point-times.ts determines the timestamp.
 */
import { CronosError } from "../../../base/errors.ts";
import type { DecodedEvent } from "../../../models/events/messages/stored-event.ts";
import { isTraceField } from "../../../ports/trace-context.ts";
import { escapeFieldName } from "../results/line-format.ts";
import { formatSeriesKey } from "../../../models/series/lines/series-key.ts";

export interface EventToPointMapping {
  readonly measurement: string;
  /** The names of the values that become tags. If the list is empty, all metadata is used. */
  readonly tags: readonly string[];
  /**
   * The names of the values that become fields. If the list is empty, all numbers, strings and
   * booleans of the payload are used.
   */
  readonly fields: readonly string[];
}

type Scalar = string | number | boolean;

/**
 * Returns an event's line, without a newline. `timeOf` supplies the timestamp in nanoseconds.
 * Throws INVALID_ARGUMENT if the event has no field to write.
 */
export function eventToLineProtocol(
  event: DecodedEvent,
  spec: EventToPointMapping,
  timeOf: (event: DecodedEvent, series: string) => bigint,
): string {
  const payload = readPayload(event);
  const value = (name: string): Scalar | undefined => payload.get(name) ?? event.meta[name];
  // Skip the trace context, which as a tag would create a new series for every event.
  const metaNames = Object.keys(event.meta).filter((name) => !isTraceField(name));
  const tagNames = spec.tags.length > 0 ? spec.tags : metaNames.toSorted();
  const others = [...payload.keys()].filter((name) => !tagNames.includes(name));
  const fieldNames = spec.fields.length > 0 ? spec.fields : others;
  const tags = tagNames.map((name) => [name, String(value(name) ?? "")] as const);
  const fields = fieldNames.flatMap((name) => {
    const found = value(name);
    return found === undefined ? [] : [`${escapeFieldName(name)}=${fieldText(found)}`];
  });
  if (fields.length === 0) {
    const wanted = spec.fields.length > 0 ? spec.fields.join(", ") : "a number, text or boolean";
    throw new CronosError(
      "INVALID_ARGUMENT",
      `Event ${JSON.stringify(event.id)} has no field to write: its payload has no ${wanted}`,
    );
  }
  const series = formatSeriesKey(spec.measurement, tags);
  return `${series} ${fields.join(",")} ${timeOf(event, series)}`;
}

/** Numbers are always written as floats, even whole ones, so that a field keeps one type. */
function fieldText(value: Scalar): string {
  return typeof value === "string" ? `"${value.replace(/["\\]/g, "\\$&")}"` : String(value);
}

/** Returns the scalar members of the payload. A bare number becomes the member "value". */
function readPayload({ id, payload }: DecodedEvent): ReadonlyMap<string, Scalar> {
  const members = new Map<string, Scalar>();
  if (payload.length === 0) return members;
  let content: unknown;
  try {
    content = JSON.parse(Buffer.from(payload).toString("utf8"));
  } catch {
    throw new CronosError("INVALID_ARGUMENT", `Payload of event ${JSON.stringify(id)} is not JSON`);
  }
  if (typeof content === "number") members.set("value", content);
  if (typeof content !== "object" || content === null) return members;
  for (const [name, value] of Object.entries(content) as [string, unknown][]) {
    const isScalar = typeof value === "number" || typeof value === "boolean";
    if (isScalar || typeof value === "string") members.set(name, value);
  }
  return members;
}
