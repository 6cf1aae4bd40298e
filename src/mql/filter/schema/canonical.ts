/** Implements JSON Schema's equality, which ignores the order of fields. */
import { encodeOrderedKey } from "../../../bson/ordered-key.ts";
import { isArray, isDocument } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";

/** Returns a string that is the same for all equal values. */
export function canonicalEqualityKey(value: BsonValue): string {
  return encodeOrderedKey(withSortedFields(value));
}

function withSortedFields(value: BsonValue): BsonValue {
  if (isArray(value)) return value.map(withSortedFields);
  if (!isDocument(value)) return value;
  const names = [...value.keys()].sort();
  return new Map(names.map((name) => [name, withSortedFields(value.get(name) as BsonValue)]));
}
