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
import { isLargeRawValue, decodeValueInSteps } from "./large-values.ts";
import { mqlError } from "./mql-error.ts";
import { shouldYieldToEventLoop } from "./pauses.ts";
import { encodeGroupKeyInSteps } from "./pipeline/group-key.ts";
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
export type SortKeyFieldConverter = (value: RawValue | undefined) => unknown;

const emptyArrayKey = encodeOrderedKey(undefinedValue);

/** Converts a value to an order-preserving string. */
export const toSortableString: SortKeyFieldConverter = (value) => {
  if (value === undefined) return missingValueKey;
  return value === emptyArray ? emptyArrayKey : orderedKeyOfRaw(value);
};

/** Works like toSortableString(), but yields to the event loop while it processes a large value. */
export function* toSortableStringInSteps(value: RawValue): Pausable<string> {
  return yield* encodeGroupKeyInSteps(yield* decodeValueInSteps(value));
}

/** Decodes a value, so that it can be compared under a collation. */
export const toDecodedSortValue: SortKeyFieldConverter = (value): BsonValue => {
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
  readonly keep: SortKeyFieldConverter;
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
export function readTopLevelSortValue(
  bytes: Buffer,
  { names }: SortPath,
  keep: SortKeyFieldConverter,
): unknown {
  if (names.length > 1) return undefined;
  const found = findElement(bytes, 0, names[0] as Buffer);
  return found?.type === bsonTypes.array ? undefined : keep(found);
}

function firstOf(positions: readonly PathPosition[], reader: SortKeyReader): readonly unknown[] {
  countCpuWork(ELEMENT_WORK * positions.length);
  const array = arrayIn(positions);
  if (array === undefined) return positions.map((position) => sortValueAt(position, reader));
  const elements = new ElementCursor(array.bytes, array.at);
  let first: readonly unknown[] | undefined;
  while (elements.next()) {
    const element = elements.toRawValue();
    const key = firstOf(
      positions.map((position) => inElement(position, element)),
      reader,
    );
    if (first === undefined || reader.compare(key, first) < 0) first = key;
  }
  return (
    first ??
    firstOf(
      positions.map((position) => inElement(position, emptyArray)),
      reader,
    )
  );
}

function* firstInSteps(
  reached: readonly PathPosition[],
  reader: SortKeyReader,
): Pausable<readonly unknown[]> {
  const positions: PathPosition[] = [];
  for (const position of reached) {
    if (isArray(position) || !needsSteps(position)) positions.push(position);
    else positions.push({ ...position, kept: yield* reader.keepLarge(position.value as RawValue) });
  }
  const array = arrayIn(positions);
  if (array === undefined || !isLargeRawValue(array)) return firstOf(positions, reader);
  const elements = new ElementCursor(array.bytes, array.at);
  let first: readonly unknown[] | undefined;
  while (elements.next()) {
    const element = elements.toRawValue();
    const inner = positions.map((position) => inElement(position, element));
    const isLarge = inner.some(needsSteps);
    const key = isLarge ? yield* firstInSteps(inner, reader) : firstOf(inner, reader);
    if (first === undefined || reader.compare(key, first) < 0) first = key;
    if (shouldYieldToEventLoop()) yield undefined;
  }
  return must(first);
}

function needsSteps({ value, kept }: PathPosition): boolean {
  return kept === undefined && value !== undefined && isLargeRawValue(value);
}

function sortValueAt({ value, kept }: PathPosition, reader: SortKeyReader): unknown {
  return kept ?? reader.keep(value);
}

/**
 * Returns the array at which the paths have stopped, if any. Throws if they stopped at different
 * arrays.
 */
function arrayIn(positions: readonly PathPosition[]): RawValue | undefined {
  const array = positions.find(isArray)?.value;
  if (array && positions.some((position) => isArray(position) && position.value?.at !== array.at)) {
    throw mqlError("BadValue", "cannot sort with keys that are parallel arrays");
  }
  return array;
}

function isArray({ value, isEnd }: PathPosition): boolean {
  return !isEnd && value?.type === bsonTypes.array;
}

/** Continues a path that stopped at an array into one of the array's elements. */
function inElement(position: PathPosition, element: RawValue): PathPosition {
  if (!isArray(position)) return position;
  const { path, step } = position;
  if (step === path.names.length) return { ...position, value: element, isEnd: true };
  // Directly nested arrays are not traversed.
  const value = element.type === bsonTypes.document ? element : undefined;
  return follow({ ...position, value });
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
