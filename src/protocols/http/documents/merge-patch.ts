/**
 * Implements JSON Merge Patch (RFC 7396): null removes a field, an object is merged recursively,
 * and any other value replaces the field.
 */
import { isDocument } from "../../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../../bson/types.ts";

/** Returns the patched document. Existing fields keep their order. */
export function mergePatch(document: BsonDocument, patch: BsonDocument): BsonDocument {
  const merged = new Map<string, BsonValue>(document);
  for (const [name, value] of patch) {
    if (value === null) merged.delete(name);
    else if (isDocument(value)) merged.set(name, mergePatch(documentAt(merged, name), value));
    else merged.set(name, value);
  }
  return merged;
}

const empty: BsonDocument = new Map();

function documentAt(document: BsonDocument, name: string): BsonDocument {
  const value = document.get(name);
  return isDocument(value) ? value : empty;
}
