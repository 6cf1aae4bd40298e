/**
 * Reads the sort key of an encoded document. An index on the same paths would have one key per
 * array element, and the sort key is the first of these keys.
 *
 * Fields of the same element therefore stay together: sorted by "a.x" and "a.y", the array [{x: 1,
 * y: 5}, {x: 2, y: 0}] has the key (1, 5) and not (1, 0).
 */
import { must } from "../base/assert.ts";
import { countCpuWork } from "../base/work-meter.ts";
import { missingValueKey, encodeOrderedKey, orderedKeyOfRaw } from "../bson/ordered-key.ts";
import { ElementCursor, findElement, readValue } from "../bson/read.ts";
import type { RawValue } from "../bson/read.ts";
import { bsonTypes, undefinedValue } from "../bson/types.ts";
import type { BsonValue } from "../bson/types.ts";
import { isLargeRaw, readInSteps } from "./large-values.ts";
import { mqlError } from "./mql-error.ts";
import { shouldYieldToEventLoop } from "./pauses.ts";
import { groupKeyInSteps } from "./pipeline/group-key.ts";
import type { Pausable } from "./steps.ts";

/**
 * The CPU cost, in `cpuWorkMeter` units, of following one path into an array element and building
 * its key.
 */
const ELEMENT_WORK = 6;

/**
 * The components of a path, as names and as array indexes. The index is -1 for a non-numeric
 * component.
 */
export interface SortPath {
  readonly names: readonly Buffer[];
  readonly indexes: readonly number[];
}

export function parseSortPath(path: string): SortPath {
  const names = path.split(".");
  return {
    names: names.map((name) => Buffer.from(name, "utf8")),
    indexes: names.map((name) => (/^(?:0|[1-9]\d{0,9})$/.test(name) ? Number(name) : -1)),
  };
}

/** Converts a value to a part of a sort key. The argument is undefined for a missing value. */
export type ToKeyPart = (value: RawValue | undefined) => unknown;

const emptyArrayKey = encodeOrderedKey(undefinedValue);

/** Converts a value to an order-preserving string. */
export const toOrderedKeyPart: ToKeyPart = (value) => {
  if (value === undefined) return missingValueKey;
  return value === emptyArray ? emptyArrayKey : orderedKeyOfRaw(value);
};

/** Works like toOrderedKeyPart(), but yields to the event loop while it processes a large value. */
export function* toOrderedKeyPartInSteps(value: RawValue): Pausable<string> {
  return yield* groupKeyInSteps(yield* readInSteps(value));
}

/** Decodes a value, so that it can be compared under a collation. */
export const toDecodedKeyPart: ToKeyPart = (value): BsonValue => {
  return value === undefined ? null : readValue(value);
};

/** The placeholder for an empty array at the end of a path, which sorts before null. */
const emptyArray: RawValue = { bytes: Buffer.alloc(0), type: bsonTypes.undefined, at: 0, end: 0 };

/** The position that has been reached while following a path. */
interface PathPosition {
  readonly path: SortPath;
  readonly value: RawValue | undefined;
  /** The number of path components consumed so far. */
  readonly step: number;
  /** Whether `value` is the final sort value, even if it is an array. */
  readonly isEnd: boolean;
  /** The precomputed key part of a large value. */
  readonly kept?: unknown;
}

export interface SortKeyReader {
  readonly paths: readonly SortPath[];
  readonly keep: ToKeyPart;
  readonly keepLarge: (value: RawValue) => Pausable<unknown>;
  compare(a: readonly unknown[], b: readonly unknown[]): number;
}

/** Returns the sort key of a document. Throws if two paths lead into different arrays. */
export function readSortKey(bytes: Buffer, reader: SortKeyReader): readonly unknown[] {
  return firstOf(startPositions(bytes, reader), reader);
}

/** Works like readSortKey(), but yields to the event loop while it processes a large document. */
export function readSortKeyInSteps(
  bytes: Buffer,
  reader: SortKeyReader,
): Pausable<readonly unknown[]> {
  return firstInSteps(startPositions(bytes, reader), reader);
}

function startPositions(bytes: Buffer, { paths }: SortKeyReader): readonly PathPosition[] {
  const start: RawValue = { bytes, type: bsonTypes.document, at: 0, end: bytes.length };
  return paths.map((path) => follow({ path, value: start, step: 0, isEnd: false }));
}

/**
 * The fast path for a top-level field that is not an array. Returns undefined if readSortKey() is
 * needed.
 */
export function readTopLevelKeyPart(bytes: Buffer, { names }: SortPath, keep: ToKeyPart): unknown {
  if (names.length > 1) return undefined;
  const found = findElement(bytes, 0, names[0] as Buffer);
  return found?.type === bsonTypes.array ? undefined : keep(found);
}

function firstOf(places: readonly PathPosition[], reader: SortKeyReader): readonly unknown[] {
  countCpuWork(ELEMENT_WORK * places.length);
  const array = arrayIn(places);
  if (array === undefined) return places.map((place) => keptAt(place, reader));
  const elements = new ElementCursor(array.bytes, array.at);
  let first: readonly unknown[] | undefined;
  while (elements.next()) {
    const element = elements.toRawValue();
    const key = firstOf(
      places.map((place) => inElement(place, element)),
      reader,
    );
    if (first === undefined || reader.compare(key, first) < 0) first = key;
  }
  return (
    first ??
    firstOf(
      places.map((place) => inElement(place, emptyArray)),
      reader,
    )
  );
}

function* firstInSteps(
  reached: readonly PathPosition[],
  reader: SortKeyReader,
): Pausable<readonly unknown[]> {
  const places: PathPosition[] = [];
  for (const place of reached) {
    if (isArray(place) || !needsSteps(place)) places.push(place);
    else places.push({ ...place, kept: yield* reader.keepLarge(place.value as RawValue) });
  }
  const array = arrayIn(places);
  if (array === undefined || !isLargeRaw(array)) return firstOf(places, reader);
  const elements = new ElementCursor(array.bytes, array.at);
  let first: readonly unknown[] | undefined;
  while (elements.next()) {
    const element = elements.toRawValue();
    const inner = places.map((place) => inElement(place, element));
    const isLarge = inner.some(needsSteps);
    const key = isLarge ? yield* firstInSteps(inner, reader) : firstOf(inner, reader);
    if (first === undefined || reader.compare(key, first) < 0) first = key;
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return must(first);
}

function needsSteps({ value, kept }: PathPosition): boolean {
  return kept === undefined && value !== undefined && isLargeRaw(value);
}

function keptAt({ value, kept }: PathPosition, reader: SortKeyReader): unknown {
  return kept ?? reader.keep(value);
}

/**
 * Returns the array at which the paths have stopped, if any. Throws if they stopped at different
 * arrays.
 */
function arrayIn(places: readonly PathPosition[]): RawValue | undefined {
  const array = places.find(isArray)?.value;
  if (array && places.some((place) => isArray(place) && place.value?.at !== array.at)) {
    throw mqlError("BadValue", "cannot sort with keys that are parallel arrays");
  }
  return array;
}

function isArray({ value, isEnd }: PathPosition): boolean {
  return !isEnd && value?.type === bsonTypes.array;
}

/** Continues a path that stopped at an array into one of the array's elements. */
function inElement(place: PathPosition, element: RawValue): PathPosition {
  if (!isArray(place)) return place;
  const { path, step } = place;
  if (step === path.names.length) return { ...place, value: element, isEnd: true };
  // Directly nested arrays are not traversed.
  const value = element.type === bsonTypes.document ? element : undefined;
  return follow({ ...place, value });
}

/**
 * Follows a path through documents and numeric array indexes, until it ends or reaches an array
 * without an index.
 */
function follow({ path, value: start, step: from }: PathPosition): PathPosition {
  let value = start;
  let step = from;
  const { names, indexes } = path;
  for (; value !== undefined && step < names.length; step++) {
    const { bytes, type, at } = value;
    if (type === bsonTypes.document) {
      value = findElement(bytes, at, names[step] as Buffer);
    } else if (type === bsonTypes.array) {
      const index = indexes[step] as number;
      if (index < 0) return { path, value, step, isEnd: false };
      value = elementAt(value, index);
    } else value = undefined;
  }
  return { path, value, step: value === undefined ? names.length : step, isEnd: false };
}

function elementAt({ bytes, at }: RawValue, index: number): RawValue | undefined {
  const elements = new ElementCursor(bytes, at);
  for (let each = 0; elements.next(); each++) if (each === index) return elements;
  return undefined;
}
