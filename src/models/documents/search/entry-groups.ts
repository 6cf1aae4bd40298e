/**
 * Handles the fields that precede the text or geo field of a compound index, such as `shop` in
 * {shop: 1, name: "text"}. These prefix fields partition the entries into groups. A search that
 * specifies their values reads only the matching groups.
 *
 *   00            all documents; used by indexes without prefix fields, and by geo searches that
 *                 do not specify their values
 *   01            documents with an array or `undefined` in a prefix field; every search reads it
 *   02, u32       documents whose values have this hash. Filters are checked on the documents, so a
 *                 collision only costs time
 */
import type { Key } from "../../../base/key.ts";
import { encodeKeyU32 } from "../../../base/key.ts";
import { missingValueKey, encodeOrderedKey, orderedKeyOfRaw } from "../../../bson/ordered-key.ts";
import { findElement } from "../../../bson/read.ts";
import { bsonTypes, isArray, isDocument, typeNameOfValue } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import type { FilterNode } from "../../../mql/filter/filter-node.ts";

export const ALL_DOCUMENTS_GROUP_KEY: Key = "\x00";
const IRREGULAR_GROUP: Key = "\x01";
const HASHED_GROUP: Key = "\x02";

/** The maximum number of groups that one search reads. */
const GROUPS_MAX = 100;

/** The conditions that every matching document satisfies. */
export interface SearchConditions {
  readonly conjuncts: readonly FilterNode[];
  readonly hasCollation: boolean;
}

export class IndexPrefixFieldGrouper {
  readonly #paths: readonly string[];
  readonly #names: readonly (readonly Buffer[])[];

  constructor(paths: readonly string[]) {
    this.#paths = paths;
    this.#names = paths.map((path) => path.split(".").map((name) => Buffer.from(name, "utf8")));
  }

  groupOf(document: Buffer): Key {
    if (this.#names.length === 0) return ALL_DOCUMENTS_GROUP_KEY;
    const keys = this.#names.map((names) => keyAt(document, names));
    return keys.includes(undefined) ? IRREGULAR_GROUP : hashedGroup(keys.join(""));
  }

  /**
   * Returns the groups that can contain matches, or undefined if the conditions do not limit them.
   */
  groupsFor(conditions: SearchConditions): readonly Key[] | undefined {
    if (this.#paths.length === 0) return [ALL_DOCUMENTS_GROUP_KEY];
    let keys: readonly Key[] = [""];
    for (const path of this.#paths) {
      const values = valuesFor(path, conditions);
      if (values === undefined || keys.length * values.length > GROUPS_MAX) return undefined;
      keys = keys.flatMap((key) => values.map((value) => key + encodeOrderedKey(value)));
    }
    return [IRREGULAR_GROUP, ...new Set(keys.map(hashedGroup))];
  }
}

/** Returns the key of the value at a path, or undefined if the path has an array or `undefined`. */
function keyAt(document: Buffer, names: readonly Buffer[]): Key | undefined {
  let at = 0;
  for (const [depth, name] of names.entries()) {
    const found = findElement(document, at, name);
    if (found === undefined) break;
    if (found.type === bsonTypes.array || found.type === bsonTypes.undefined) return undefined;
    if (depth === names.length - 1) return orderedKeyOfRaw(found);
    if (found.type !== bsonTypes.document) break;
    at = found.at;
  }
  return missingValueKey;
}

function valuesFor(
  path: string,
  { conjuncts, hasCollation }: SearchConditions,
): readonly BsonValue[] | undefined {
  for (const node of conjuncts) {
    if (!("path" in node) || node.path !== path) continue;
    let values: readonly BsonValue[] | undefined;
    if (node.kind === "compare" && node.operator === "eq") values = [node.value];
    else if (node.kind === "in" && node.regexes.length === 0) values = node.values;
    if (values !== undefined && !(hasCollation && values.some(isCollated))) return values;
  }
  return undefined;
}

function isCollated(value: BsonValue): boolean {
  return (
    isDocument(value) || isArray(value) || ["string", "symbol"].includes(typeNameOfValue(value))
  );
}

/** Returns the group of a key, using the 32-bit FNV-1a hash. */
function hashedGroup(key: Key): Key {
  let hash = 0x81_1c_9d_c5;
  for (let at = 0; at < key.length; at++) hash = Math.imul(hash ^ key.charCodeAt(at), 0x1_00_01_93);
  return HASHED_GROUP + encodeKeyU32(hash >>> 0);
}
