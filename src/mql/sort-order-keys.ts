/**
 * What a document is sorted by, read from its bytes. It is the first of the keys that an index on
 * the same paths would have for the document: one for each element of an array on the way.
 *
 * So the fields of an element stay together: sorted by "a.x" and "a.y", the array
 * [{x: 1, y: 5}, {x: 2, y: 0}] counts as (1, 5) and not as (1, 0).
 */
import { must } from "../base/assert.ts";
import { countWork } from "../base/work-meter.ts";
import { missingKey, orderedKey, orderedKeyOf } from "../bson/ordered-key.ts";
import { Elements, findElement, readValue } from "../bson/read.ts";
import type { RawValue } from "../bson/read.ts";
import { bsonTypes, undefinedValue } from "../bson/types.ts";
import type { BsonValue } from "../bson/types.ts";
import { isLargeRaw, readInSteps } from "./large-values.ts";
import { mqlError } from "./mql-error.ts";
import { isTurnDue } from "./pauses.ts";
import { keyInSteps } from "./pipeline/group-key.ts";
import type { Working } from "./steps.ts";

/** Following one path into an element of an array, and making its key. */
const ELEMENT_WORK = 6;

/** The names in a path, and what they are as indexes of arrays: -1 if they are none. */
export interface SortPath {
  readonly names: readonly Buffer[];
  readonly indexes: readonly number[];
}

export function sortPath(path: string): SortPath {
  const names = path.split(".");
  return {
    names: names.map((name) => Buffer.from(name, "utf8")),
    indexes: names.map((name) => (/^(?:0|[1-9]\d{0,9})$/.test(name) ? Number(name) : -1)),
  };
}

/** How a value is kept in a key; undefined: it is missing. */
export type KeepValue = (value: RawValue | undefined) => unknown;

const emptyArrayKey = orderedKey(undefinedValue);

/** As a text whose order is that of values. */
export const keepKey: KeepValue = (value) => {
  if (value === undefined) return missingKey;
  return value === emptyArray ? emptyArrayKey : orderedKeyOf(value);
};

/** As keepKey(), for a large value. */
export function* keepLargeKey(value: RawValue): Working<string> {
  return yield* keyInSteps(yield* readInSteps(value));
}

/** Decoded, to be compared by a collation. */
export const keepValue: KeepValue = (value): BsonValue => {
  return value === undefined ? null : readValue(value);
};

/** An empty array at the end of a path is before null. */
const emptyArray: RawValue = { bytes: Buffer.alloc(0), type: bsonTypes.undefined, at: 0, end: 0 };

/** How far a path was followed. */
interface Reached {
  readonly path: SortPath;
  readonly value: RawValue | undefined;
  /** Names that led to the value. */
  readonly step: number;
  /** It is what the document is sorted by, even if it is an array. */
  readonly isEnd: boolean;
  /** A large value in the form that it has in a key. */
  readonly kept?: unknown;
}

export interface SortKeyReader {
  readonly paths: readonly SortPath[];
  readonly keep: KeepValue;
  readonly keepLarge: (value: RawValue) => Working<unknown>;
  compare(a: readonly unknown[], b: readonly unknown[]): number;
}

/** The first key of a document; throws if two paths lead into different arrays. */
export function firstKey(bytes: Buffer, reader: SortKeyReader): readonly unknown[] {
  return firstOf(placesIn(bytes, reader), reader);
}

/** As firstKey(), for a large document. */
export function firstKeyInSteps(bytes: Buffer, reader: SortKeyReader): Working<readonly unknown[]> {
  return firstInSteps(placesIn(bytes, reader), reader);
}

function placesIn(bytes: Buffer, { paths }: SortKeyReader): readonly Reached[] {
  const start: RawValue = { bytes, type: bsonTypes.document, at: 0, end: bytes.length };
  return paths.map((path) => follow({ path, value: start, step: 0, isEnd: false }));
}

/** The value of a field at the top, if there is no array: then it is the only one. */
export function plainKey(bytes: Buffer, { names }: SortPath, keep: KeepValue): unknown {
  if (names.length > 1) return undefined;
  const found = findElement(bytes, 0, names[0] as Buffer);
  return found?.type === bsonTypes.array ? undefined : keep(found);
}

function firstOf(places: readonly Reached[], reader: SortKeyReader): readonly unknown[] {
  countWork(ELEMENT_WORK * places.length);
  const array = arrayIn(places);
  if (array === undefined) return places.map((place) => keptAt(place, reader));
  const elements = new Elements(array.bytes, array.at);
  let first: readonly unknown[] | undefined;
  while (elements.next()) {
    const element = elements.keep();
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
  reached: readonly Reached[],
  reader: SortKeyReader,
): Working<readonly unknown[]> {
  const places: Reached[] = [];
  for (const place of reached) {
    if (isArray(place) || !needsSteps(place)) places.push(place);
    else places.push({ ...place, kept: yield* reader.keepLarge(place.value as RawValue) });
  }
  const array = arrayIn(places);
  if (array === undefined || !isLargeRaw(array)) return firstOf(places, reader);
  const elements = new Elements(array.bytes, array.at);
  let first: readonly unknown[] | undefined;
  while (elements.next()) {
    const element = elements.keep();
    const inner = places.map((place) => inElement(place, element));
    const isLarge = inner.some(needsSteps);
    const key = isLarge ? yield* firstInSteps(inner, reader) : firstOf(inner, reader);
    if (first === undefined || reader.compare(key, first) < 0) first = key;
    if (isTurnDue()) yield undefined;
  }
  return must(first);
}

function needsSteps({ value, kept }: Reached): boolean {
  return kept === undefined && value !== undefined && isLargeRaw(value);
}

function keptAt({ value, kept }: Reached, reader: SortKeyReader): unknown {
  return kept ?? reader.keep(value);
}

/** The array at which paths have stopped; throws if there are several. */
function arrayIn(places: readonly Reached[]): RawValue | undefined {
  const array = places.find(isArray)?.value;
  if (array && places.some((place) => isArray(place) && place.value?.at !== array.at)) {
    throw mqlError("BadValue", "cannot sort with keys that are parallel arrays");
  }
  return array;
}

function isArray({ value, isEnd }: Reached): boolean {
  return !isEnd && value?.type === bsonTypes.array;
}

/** Where a path that stopped at an array goes on in one of its elements. */
function inElement(place: Reached, element: RawValue): Reached {
  if (!isArray(place)) return place;
  const { path, step } = place;
  if (step === path.names.length) return { ...place, value: element, isEnd: true };
  // Arrays in arrays are not gone through.
  const value = element.type === bsonTypes.document ? element : undefined;
  return follow({ ...place, value });
}

/** Goes on through documents, and to the elements whose index is in the path. */
function follow({ path, value: start, step: from }: Reached): Reached {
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
  const elements = new Elements(bytes, at);
  for (let each = 0; elements.next(); each++) if (each === index) return elements;
  return undefined;
}
