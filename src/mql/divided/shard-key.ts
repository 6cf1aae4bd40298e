/**
 * Implements shard keys: the fields whose hash assigns each document of a divided collection to a
 * hash slot.
 */
import { crc16OfLatin1, HASH_SLOT_COUNT } from "../../base/crc16.ts";
import type { Key } from "../../base/key.ts";
import { areEqual } from "../../bson/compare.ts";
import {
  missingValueKey,
  encodeOrderedKey,
  orderedKeyOfRaw,
  typeSortRanks,
} from "../../bson/ordered-key.ts";
import { findElement } from "../../bson/read.ts";
import { bsonTypes } from "../../bson/types.ts";
import type { BsonArray, BsonDocument } from "../../bson/types.ts";
import type { Collation } from "../collation.ts";
import type { FilterNode } from "../filter/filter-node.ts";
import { mqlError } from "../mql-error.ts";
import { parseFieldPath } from "../pipeline/field-path.ts";
import { formatValueForError } from "../format-value-for-error.ts";

/** The maximum number of fields in a shard key, which is the same as for an index. */
const FIELDS_MAX = 32;
/**
 * The maximum number of shard key values derived from a filter. More values would reach all shards
 * anyway.
 */
const VALUES_MAX = 1_000;
const collatedClasses: readonly number[] = [typeSortRanks.string, typeSortRanks.document];

export class ShardKey {
  readonly paths: readonly string[];
  readonly #spec: BsonDocument;
  readonly #names: readonly (readonly Buffer[])[];

  /** In `spec`, 1 and "hashed" are equivalent, because the whole key is always hashed. */
  constructor(spec: BsonDocument) {
    const areValid = [...spec.values()].every((kind) => kind === "hashed" || areEqual(kind, 1));
    if (!areValid || spec.size === 0 || spec.size > FIELDS_MAX) {
      const expected = `expected 1 to ${FIELDS_MAX} fields, each with 1 or "hashed"`;
      throw mqlError("BadValue", `Invalid shard key ${formatValueForError(spec)}: ${expected}`);
    }
    this.#spec = spec;
    this.paths = [...spec.keys()];
    this.#names = this.paths.map((path) => parseFieldPath(path).map((name) => Buffer.from(name)));
  }

  /**
   * Returns the hash slot of a document. A missing field counts as null. Throws if a path of the
   * key contains an array.
   */
  slotOf(document: Buffer): number {
    let key = "";
    for (const names of this.#names) key += keyAt(document, names);
    return slotOfKey(key);
  }

  /** Returns the hash slots that can contain matching documents, or undefined if any slot can. */
  slotsOf(filter: FilterNode, collation?: Collation): ReadonlySet<number> | undefined {
    const keys = this.valuesOf(filter, collation);
    return keys && new Set(keys.map(slotOfKey));
  }

  /**
   * Returns the shard key values that matching documents can have, or undefined if any value is
   * possible.
   */
  valuesOf(filter: FilterNode, collation?: Collation): readonly Key[] | undefined {
    let keys: readonly Key[] = [""];
    for (const path of this.paths) {
      const values = allowedValues(filter, path);
      if (values === undefined || values.length * keys.length > VALUES_MAX) return undefined;
      const parts = values.map(encodeOrderedKey);
      const isCollated = (part: Key): boolean => collatedClasses.includes(part.charCodeAt(0));
      if (collation !== undefined && parts.some(isCollated)) return undefined;
      const longer: Key[] = [];
      for (const key of keys) for (const part of parts) longer.push(key + part);
      keys = longer;
    }
    return keys;
  }

  /**
   * Throws unless all documents with the same key in this unique index are in the same hash slot.
   */
  checkUnique(index: { readonly key: BsonDocument; readonly collation?: unknown }): void {
    const fields = [...index.key.keys()];
    const begins = this.paths.every((path, at) => fields[at] === path);
    if (begins && index.collation === undefined) return;
    const rule = `must begin with the shard key ${formatValueForError(this.#spec)} and have no collation`;
    throw mqlError("CannotCreateIndex", `Unique index ${formatValueForError(index.key)} ${rule}`);
  }
}

/**
 * Returns the hash slot of a shard key value. The result must never change, because it determines
 * where existing documents are stored.
 */
function slotOfKey(key: Key): number {
  return crc16OfLatin1(key) % HASH_SLOT_COUNT;
}

function keyAt(document: Buffer, names: readonly Buffer[]): Key {
  let at = 0;
  for (let depth = 0; depth < names.length; depth++) {
    const found = findElement(document, at, names[depth] as Buffer);
    if (found === undefined || found.type === bsonTypes.undefined) break;
    if (found.type === bsonTypes.array) {
      const path = names.slice(0, depth + 1).join(".");
      throw mqlError("BadValue", `Field ${path} is an array: a shard key must be a single value`);
    }
    if (depth === names.length - 1) return orderedKeyOfRaw(found);
    if (found.type !== bsonTypes.document) break;
    ({ at } = found);
  }
  return missingValueKey;
}

/**
 * Returns the values that a matching document can have at `path`, or undefined if the filter allows
 * any value.
 */
function allowedValues(filter: FilterNode, path: string): BsonArray | undefined {
  switch (filter.kind) {
    case "compare":
      return filter.path === path && filter.operator === "eq" ? [filter.value] : undefined;
    case "in":
      return filter.path === path && filter.regexes.length === 0 ? filter.values : undefined;
    case "and": {
      const all = filter.filters.map((each) => allowedValues(each, path));
      return all.filter((each) => each !== undefined).sort((a, b) => a.length - b.length)[0];
    }
    case "or": {
      const all = filter.filters.map((each) => allowedValues(each, path));
      return all.includes(undefined) ? undefined : all.flatMap((each) => each ?? []);
    }
    default:
      return undefined;
  }
}
