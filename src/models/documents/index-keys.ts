/**
 * Extracts the index keys of a document directly from its BSON bytes.
 *
 * If a path reaches an array, the document has a key for each element. The paths of an index may
 * not lead to parallel arrays, which would need a key for each pair of elements. An empty array at
 * the end of a path is indexed as undefined, and a missing value as null.
 */
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import { mapStrings } from "../../bson/map-strings.ts";
import {
  toDescendingKey,
  missingValueKey,
  encodeOrderedKey,
  orderedKeyOfRaw,
} from "../../bson/ordered-key.ts";
import { ElementCursor, findElement, readValue } from "../../bson/read.ts";
import type { RawValue } from "../../bson/read.ts";
import { bsonTypes, typeNameOfCode, undefinedValue } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { shouldYieldAfter } from "../../mql/pauses.ts";
import type { Pausable } from "../../mql/steps.ts";
import type { Index } from "./bucket.ts";
import { INDEX_KEY_BYTES_MAX, truncateKeyWithHash } from "./rows.ts";

/** Converts a string to the form that an index with a collation stores. */
export type CollationKeyFunction = (text: string) => string;

/** An indexed path, split into its components. */
interface Path {
  readonly text: string;
  readonly names: readonly Buffer[];
  readonly isDescending: boolean;
}

/** The point that following a path has reached: a final value, or an array to expand. */
interface PathPosition {
  /** The value reached, or undefined if the field is missing. */
  readonly value: RawValue | undefined;
  /** The number of path components followed so far. */
  readonly depth: number;
  /** Whether the value is an array whose elements still have to be expanded. */
  readonly isAtArray: boolean;
  /** Whether a numeric path component was used as an array index. */
  readonly isInArray?: boolean;
}

export interface DocumentIndexKeys {
  /** The distinct keys. Each is the concatenation of its fields, shortened if it is too long. */
  readonly keys: readonly Key[];
  /**
   * The depth of the deepest array on each field's path, or 0 for a path without arrays. It is
   * undefined if no path has an array.
   */
  readonly multikey: readonly number[] | undefined;
  readonly hasLongKeys: boolean;
  /** Whether the document lacks all indexed fields. */
  readonly isMissing: boolean;
}

/** Maps each numeric type to the wider types that accept its values. */
const widerTypes: ReadonlyMap<number, readonly number[]> = new Map([
  [bsonTypes.int32, [bsonTypes.int64, bsonTypes.double, bsonTypes.decimal128]],
  [bsonTypes.int64, [bsonTypes.decimal128]],
  [bsonTypes.double, [bsonTypes.decimal128]],
]);

/** The `cpuWorkMeter` units for making a key and adding it to a set. */
export const KEY_WORK = 8;

const emptyArrayKey = encodeOrderedKey(undefinedValue);

/** Finds the keys of documents in one index. */
export class IndexKeyExtractor {
  readonly #index: Index;
  readonly #paths: readonly Path[];
  readonly #foldText: CollationKeyFunction | undefined;

  constructor(index: Index, foldText?: CollationKeyFunction) {
    this.#index = index;
    this.#foldText = foldText;
    this.#paths = index.fields.map(({ path, isDescending }) => ({
      text: path,
      names: path.split(".").map((name) => Buffer.from(name, "utf8")),
      isDescending,
    }));
  }

  #positionsIn(bytes: Buffer): readonly PathPosition[] {
    const start = { bytes, at: 0 };
    return this.#paths.map((path) => follow(path, start, 0));
  }

  /** Returns the document's keys. Throws on parallel arrays or a type that the index rejects. */
  keysOf(document: Buffer): DocumentIndexKeys {
    const found = this.keysOrSteps(document);
    return "multikey" in found ? found : finishSteps(found);
  }

  /** Works like keysOf(), but returns a generator if there is an array to expand. */
  keysOrSteps(document: Buffer): DocumentIndexKeys | Pausable<DocumentIndexKeys> {
    const pathPositions = this.#positionsIn(document);
    const isMissing = pathPositions.every(({ value }) => value === undefined);
    if (!pathPositions.some(({ isAtArray }) => isAtArray)) {
      const key = this.#join(pathPositions);
      return {
        keys: [truncateKeyWithHash(key, INDEX_KEY_BYTES_MAX)],
        multikey: pathPositions.some(isInArray) ? pathPositions.map(this.#depthInArray) : undefined,
        hasLongKeys: key.length > INDEX_KEY_BYTES_MAX,
        isMissing,
      };
    }
    return this.#keysOfArrays(pathPositions, isMissing);
  }

  *#keysOfArrays(
    pathPositions: readonly PathPosition[],
    isMissing: boolean,
  ): Pausable<DocumentIndexKeys> {
    const found = new Set<Key>();
    let hasLongKeys = false;
    const multikey = pathPositions.map(this.#depthInArray);
    yield* this.#expand(pathPositions, multikey, (key, from) => {
      // Skip an array element that has none of the fields of a sparse index, as MongoDB does.
      if (this.#index.isSparse && from.every(this.#isMissing)) return;
      hasLongKeys ||= key.length > INDEX_KEY_BYTES_MAX;
      found.add(truncateKeyWithHash(key, INDEX_KEY_BYTES_MAX));
    });
    return { keys: [...found], multikey, hasLongKeys, isMissing };
  }

  /** Whether a fully expanded path has no value. An empty array before the path's end has none. */
  readonly #isMissing = ({ value, isAtArray, depth }: PathPosition, at: number): boolean => {
    return value === undefined || (isAtArray && depth !== this.#paths[at]?.names.length);
  };

  readonly #depthInArray = (pathPosition: PathPosition, at: number): number => {
    return isInArray(pathPosition) ? (this.#paths[at] as Path).names.length : 0;
  };

  /** Returns the field values that produced `key`, for use in error messages. */
  valuesOf(document: Buffer, key: Key): readonly (BsonValue | undefined)[] {
    const pathPositions = this.#positionsIn(document);
    let found = pathPositions;
    const steps = this.#expand(pathPositions, [], (each, from) => {
      if (truncateKeyWithHash(each, INDEX_KEY_BYTES_MAX) === key) found = [...from];
    });
    finishSteps(steps);
    return found.map(({ value }) => value && readValue(value));
  }

  /** Calls `add` for each element of the array that the fields have reached, recursively. */
  *#expand(
    pathPositions: readonly PathPosition[],
    multikey: number[],
    add: (key: Key, from: readonly PathPosition[]) => void,
  ): Pausable<void> {
    const first = pathPositions.findIndex(({ isAtArray }) => isAtArray);
    if (first < 0) {
      add(this.#join(pathPositions), pathPositions);
      return;
    }
    const array = pathPositions[first]?.value as RawValue;
    pathPositions.forEach(({ isAtArray, value, depth }, at) => {
      if (!isAtArray) return;
      multikey[at] = Math.max(multikey[at] ?? 0, depth);
      if (value?.at !== array.at) throw this.#parallel(first, at);
    });
    const elements = new ElementCursor(array.bytes, array.at);
    let isEmpty = true;
    while (elements.next()) {
      isEmpty = false;
      const element = elements.toRawValue();
      const next = pathPositions.map((pathPosition, at) => {
        return pathPosition.isAtArray
          ? enter(this.#paths[at] as Path, pathPosition, element)
          : pathPosition;
      });
      if (next.some(({ isAtArray }) => isAtArray)) yield* this.#expand(next, multikey, add);
      else add(this.#join(next), next);
      if (shouldYieldAfter(KEY_WORK + ((element.end - element.at) >> 5))) yield;
    }
    if (isEmpty) add(this.#join(pathPositions), pathPositions);
  }

  #parallel(first: number, second: number): Error {
    const names = [second, first].map((at) => `[${this.#paths[at]?.names.at(-1)?.toString()}]`);
    return mqlError("CannotIndexParallelArrays", `cannot index parallel arrays ${names.join(" ")}`);
  }

  #join(pathPositions: readonly PathPosition[]): Key {
    let key = "";
    for (let at = 0; at < pathPositions.length; at++) {
      const part = this.#keyAt(pathPositions[at] as PathPosition, at);
      key += this.#paths[at]?.isDescending === true ? toDescendingKey(part) : part;
    }
    return key;
  }

  #keyAt({ value, isAtArray, depth }: PathPosition, at: number): Key {
    if (value === undefined) return missingValueKey;
    // Non-empty arrays were already expanded, so this array is empty. It has its own key at the end
    // of the path, and counts as missing elsewhere.
    if (isAtArray) return depth === this.#paths[at]?.names.length ? emptyArrayKey : missingValueKey;
    if (this.#index.types !== undefined) this.#checkType(value, at);
    if (this.#foldText === undefined) return orderedKeyOfRaw(value);
    return encodeOrderedKey(mapStrings(readValue(value), this.#foldText));
  }

  #checkType({ type }: RawValue, at: number): void {
    const { types, name } = this.#index;
    const expected = types?.[at] ?? type;
    if (type === expected || type === bsonTypes.null) return;
    if (widerTypes.get(type)?.includes(expected) === true) return;
    const wanted = typeNameOfCode(expected);
    const got = typeNameOfCode(type);
    const path = this.#paths[at]?.text;
    throw mqlError(
      "TypeMismatch",
      `Index ${name} takes values of type ${wanted}: field ${path} has the type ${got}`,
      { details: { index: name, path, expected, type } },
    );
  }
}

function isInArray(pathPosition: PathPosition): boolean {
  return pathPosition.isInArray === true;
}

/** Follows a path from a document until it ends, is missing, or meets an array. */
function follow(
  path: Path,
  { bytes, at }: Pick<RawValue, "bytes" | "at">,
  depth: number,
): PathPosition {
  const { names } = path;
  let from = at;
  for (let next = depth; ;) {
    const found = findElement(bytes, from, names[next] as Buffer);
    next++;
    if (found === undefined) return { value: undefined, depth: next, isAtArray: false };
    if (found.type === bsonTypes.array) {
      return followArray(path, found.toRawValue(), next);
    }
    if (next === names.length) return { value: found.toRawValue(), depth: next, isAtArray: false };
    if (found.type !== bsonTypes.document) {
      return { value: undefined, depth: next, isAtArray: false };
    }
    from = found.at;
  }
}

/**
 * Continues a path at an array. A numeric component is an array index, unless an element has a
 * field of that name.
 */
function followArray(path: Path, array: RawValue, depth: number): PathPosition {
  const name = path.names[depth];
  if (name !== undefined && isIndex(name)) {
    const element = findElement(array.bytes, array.at, name);
    if (element !== undefined && !haveField(array, name)) {
      const pathPosition =
        element.type === bsonTypes.array
          ? followArray(path, element.toRawValue(), depth + 1)
          : enter(path, { value: array, depth: depth + 1, isAtArray: true }, element.toRawValue());
      return { ...pathPosition, isInArray: true };
    }
  }
  return { value: array, depth, isAtArray: true };
}

function isIndex(name: Buffer): boolean {
  return name.length > 0 && name.every((byte) => byte >= 0x30 && byte <= 0x39);
}

function haveField(array: RawValue, name: Buffer): boolean {
  const elements = new ElementCursor(array.bytes, array.at);
  while (elements.next()) {
    const isDocument = elements.type === bsonTypes.document;
    if (isDocument && findElement(array.bytes, elements.at, name) !== undefined) return true;
  }
  return false;
}

/** Continues a path into one element of the array that it has reached. */
function enter(path: Path, { depth }: PathPosition, element: RawValue): PathPosition {
  // An array directly inside an array is indexed as a single value.
  if (depth === path.names.length) return { value: element, depth, isAtArray: false };
  if (element.type !== bsonTypes.document) return { value: undefined, depth, isAtArray: false };
  return follow(path, element, depth);
}
