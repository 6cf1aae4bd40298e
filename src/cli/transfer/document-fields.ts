/** Provides helpers to build BsonDocuments and to read or remove their fields. */
import { isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";

/**
 * Converts an object literal. Field names must not be numeric, because JavaScript reorders those.
 */
export function documentFrom(fields: Readonly<Record<string, BsonValue>>): BsonDocument {
  return new Map(Object.entries(fields));
}

export function withoutFields(document: BsonDocument, ...names: readonly string[]): BsonDocument {
  return new Map([...document].filter(([name]) => !names.includes(name)));
}

/** The subdocument in a field; empty if there is none. */
export function subdocumentOf(document: BsonDocument, name: string): BsonDocument {
  const value = document.get(name);
  return isDocument(value) ? value : new Map();
}
