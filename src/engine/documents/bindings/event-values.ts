/**
 * Substitutes an event's values into the filter and the update of a binding, which refer to them
 * as:
 *
 *   $$event.id   $$event.key   $$event.topic   $$event.payload.size   $$event.meta.color
 *   $$event.fireAt   $$event.publishedAt   $$event.priority   $$event.partition   $$event.offset
 *
 * In pipelines and $expr, $$event is a variable. Elsewhere, a string that is such a reference is
 * replaced by the value, and a payload can never inject an operator. If the event lacks the value,
 * a filter fails the event, and an update omits the field.
 */
import { isUtf8 } from "node:buffer";
import type { CronosError } from "../../../base/errors.ts";
import { parseExtendedDocument, parseExtendedJson } from "../../../bson/extended-json.ts";
import { Binary, BsonDate, isArray, isDocument } from "../../../bson/types.ts";
import type { BsonArray, BsonDocument, BsonValue } from "../../../bson/types.ts";
import type { DecodedEvent } from "../../../models/events/messages/stored-event.ts";
import { unwritableEventError } from "./failure-text.ts";

/** The optional metadata tag that determines an event's partition. */
const KEY_TAG = "partition_key";
const reference = /^\$\$event\.(.+)$/s;
const plainBinary = 0;

/** Parses the payload as a document. Throws INVALID_ARGUMENT if it is not a JSON object. */
export function parsePayloadDocument({ payload, id }: DecodedEvent): BsonDocument {
  const text = textOf(payload);
  if (text === undefined) throw unreadable(id, "it is not UTF-8");
  try {
    return parseExtendedDocument(text);
  } catch {
    throw unreadable(id, /^\s*\{/.test(text) ? "it is no valid Extended JSON" : "it is none");
  }
}

/** Returns the value of the variable $$event. */
export function buildEventVariable(event: DecodedEvent): BsonDocument {
  const { id, topic, at, createdAt, meta, priority = 0, partition, offset } = event;
  return new Map<string, BsonValue>([
    ["id", id],
    ["key", meta[KEY_TAG] ?? id],
    ["topic", topic],
    ["payload", payloadValue(event.payload)],
    ["meta", new Map(Object.entries(meta))],
    ["fireAt", new BsonDate(at)],
    ["publishedAt", new BsonDate(createdAt)],
    ["priority", priority],
    ["partition", partition],
    ["offset", BigInt(offset)],
  ]);
}

/** The fields of $$event, and whether they have fields of their own. */
export const hasSubfieldsByEventField: ReadonlyMap<string, boolean> = new Map([
  ["id", false],
  ["key", false],
  ["topic", false],
  ["payload", true],
  ["meta", true],
  ["fireAt", false],
  ["publishedAt", false],
  ["priority", false],
  ["partition", false],
  ["offset", false],
]);

/** Returns the event's value at a path such as "payload.size", or undefined if there is none. */
export type EventValueLookup = (path: string) => BsonValue | undefined;

export function createEventValueLookup(event: BsonDocument): EventValueLookup {
  return (path) => {
    let value: BsonValue | undefined = event;
    for (const name of path.split(".")) {
      if (isArray(value) && /^\d+$/.test(name)) value = value[Number(name)];
      else value = isDocument(value) ? value.get(name) : undefined;
    }
    return value;
  };
}

/**
 * Decodes a payload as Extended JSON if possible, otherwise as a UTF-8 string, otherwise as binary
 * data.
 */
function payloadValue(payload: Uint8Array): BsonValue {
  const text = textOf(payload);
  if (text === undefined) return new Binary(plainBinary, Buffer.from(payload));
  try {
    return parseExtendedJson(text);
  } catch {
    return text;
  }
}

function textOf(payload: Uint8Array): string | undefined {
  return isUtf8(payload) ? Buffer.from(payload).toString("utf8") : undefined;
}

function unreadable(id: string, state: string): CronosError {
  return unwritableEventError(
    `Payload of event ${JSON.stringify(id)} must be a JSON object: ${state}`,
  );
}

/** Substitutes an event's values into a filter. Throws INVALID_ARGUMENT if a value is missing. */
export function substituteEventIntoFilter(
  filter: BsonDocument,
  values: EventValueLookup,
): BsonDocument {
  return new Map(Array.from(filter, ([name, value]) => [name, condition(name, value, values)]));
}

function condition(name: string, value: BsonValue, values: EventValueLookup): BsonValue {
  // In $expr, $$event is a variable that is resolved when the filter runs.
  if (name === "$expr") return value;
  const path = pathIn(value);
  if (path !== undefined) {
    const found = requiredValueAt(values, path);
    return name.startsWith("$") ? found : new Map([["$eq", found]]);
  }
  if (isArray(value)) {
    // The elements of $and, $or and $nor are filters. Elements of other arrays are literals.
    const isLogicalOperator = /^\$(?:and|n?or)$/.test(name);
    return value.map((each) => {
      return isLogicalOperator && isDocument(each)
        ? substituteEventIntoFilter(each, values)
        : literal(each, values);
    });
  }
  if (!isDocument(value)) return value;
  const [first = ""] = value.keys();
  const isCondition = first.startsWith("$") || name === "$elemMatch" || name === "$not";
  return isCondition ? substituteEventIntoFilter(value, values) : literal(value, values);
}

/** Substitutes an event's values into a literal of a filter. Throws if a value is missing. */
function literal(value: BsonValue, values: EventValueLookup): BsonValue {
  const path = pathIn(value);
  if (path !== undefined) return requiredValueAt(values, path);
  if (isArray(value)) return value.map((each) => literal(each, values));
  if (!isDocument(value)) return value;
  return new Map(Array.from(value, ([name, each]) => [name, literal(each, values)]));
}

/**
 * Substitutes an event's values into an update. A pipeline is unchanged, because it reads the
 * variable $$event.
 */
export function substituteEventIntoUpdate(
  update: BsonDocument | BsonArray,
  values: EventValueLookup,
): BsonDocument | BsonArray {
  return isDocument(update) ? substituteInDocument(update, values) : update;
}

function substituteInDocument(document: BsonDocument, values: EventValueLookup): BsonDocument {
  const fields = new Map<string, BsonValue>();
  for (const [name, value] of document) {
    const own = substituteInValue(value, values);
    if (own !== undefined) fields.set(name, own);
  }
  return fields;
}

function substituteInValue(value: BsonValue, values: EventValueLookup): BsonValue | undefined {
  const path = pathIn(value);
  if (path !== undefined) return withoutOperators(values(path), path);
  if (isArray(value)) {
    return value
      .map((each) => substituteInValue(each, values))
      .filter((each) => each !== undefined);
  }
  return isDocument(value) ? substituteInDocument(value, values) : value;
}

/**
 * Rejects a value such as {"$each": …}, which operators like $push would interpret as a modifier.
 */
function withoutOperators(value: BsonValue | undefined, path: string): BsonValue | undefined {
  const [first = ""] = isDocument(value) ? value.keys() : [];
  if (!first.startsWith("$")) return value;
  throw unwritableEventError(`$$event.${path} must not have names that start with "$"`);
}

/** Returns the path of a reference: "payload.size" for the string "$$event.payload.size". */
function pathIn(value: BsonValue): string | undefined {
  return typeof value === "string" ? reference.exec(value)?.[1] : undefined;
}

function requiredValueAt(values: EventValueLookup, path: string): BsonValue {
  const value = values(path);
  if (value !== undefined) return value;
  throw unwritableEventError(`Event has no $$event.${path}, which the filter needs`);
}
