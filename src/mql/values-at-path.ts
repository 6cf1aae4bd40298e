/**
 * Collects the values at a path as the distinct command does, with arrays expanded into their
 * elements.
 */
import { countCpuWork } from "../base/work-meter.ts";
import { ElementCursor, findElement, readValue } from "../bson/read.ts";
import type { RawValue } from "../bson/read.ts";
import { bsonTypes, isArray } from "../bson/types.ts";
import type { BsonValue } from "../bson/types.ts";
import { isLargeRawValue, decodeValueInSteps } from "./large-values.ts";
import { shouldYieldToEventLoop } from "./pauses.ts";
import type { PausableIterable, Pausable } from "./steps.ts";

/** The CPU cost, in `cpuWorkMeter` units, of following a path into one array element. */
const ELEMENT_WORK = 4;

export function valuesAtPath(document: Buffer, path: string): readonly BsonValue[] {
  return unexpandedValuesAtPath(document, path).flatMap((value) =>
    isArray(value) ? value : [value],
  );
}

/** Works like valuesAtPath(), but does not expand arrays at the end of the path. */
export function unexpandedValuesAtPath(document: Buffer, path: string): readonly BsonValue[] {
  const names = path.split(".").map((name) => Buffer.from(name, "utf8"));
  const values: BsonValue[] = [];
  follow({ bytes: document, type: bsonTypes.document, at: 0, end: document.length }, names, values);
  return values;
}

/** Works like valuesAtPath(), but yields to the event loop while it processes a large document. */
export function* valuesAtPathInSteps(document: Buffer, path: string): PausableIterable<BsonValue> {
  const names = path.split(".").map((name) => Buffer.from(name, "utf8"));
  const values: BsonValue[] = [];
  const start = { bytes: document, type: bsonTypes.document, at: 0, end: document.length };
  yield* followInSteps(start, names, values);
  for (const value of values) yield* isArray(value) ? value : [value];
}

function* followInSteps(
  raw: RawValue,
  names: readonly Buffer[],
  into: BsonValue[],
): Pausable<void> {
  if (!isLargeRawValue(raw)) return follow(raw, names, into);
  const [name, ...rest] = names;
  if (name === undefined) {
    into.push(yield* decodeValueInSteps(raw));
    return;
  }
  const named = findElement(raw.bytes, raw.at, name);
  if (named !== undefined) yield* followInSteps(named, rest, into);
  if (raw.type !== bsonTypes.array) return;
  const elements = new ElementCursor(raw.bytes, raw.at);
  while (elements.next()) {
    if (elements.type === bsonTypes.document) yield* followInSteps(elements, names, into);
    countCpuWork(ELEMENT_WORK + ((elements.end - elements.at) >> 5));
    if (shouldYieldToEventLoop()) yield undefined;
  }
}

function follow(value: RawValue, names: readonly Buffer[], values: BsonValue[]): void {
  const [name, ...rest] = names;
  if (name === undefined) {
    values.push(readValue(value));
    return;
  }
  if (value.type === bsonTypes.array) {
    const element = findElement(value.bytes, value.at, name);
    if (element !== undefined) follow(element.toRawValue(), rest, values);
    for (const each of rawArrayElements(value)) {
      if (each.type === bsonTypes.document) follow(each, names, values);
    }
    return;
  }
  if (value.type !== bsonTypes.document) return;
  const field = findElement(value.bytes, value.at, name);
  if (field !== undefined) follow(field.toRawValue(), rest, values);
}

export function rawArrayElements(array: RawValue): RawValue[] {
  const values: RawValue[] = [];
  const elements = new ElementCursor(array.bytes, array.at);
  while (elements.next()) values.push(elements.toRawValue());
  return values;
}
