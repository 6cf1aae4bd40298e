/**
 * Generates the default index names of BUCKET, and converts between BUCKET's and the engine's
 * names.
 */
import type { BsonDocument } from "../../../bson/types.ts";

/** The name of the _id index, which every bucket has. */
export const primaryIndex = "primary-index";
const enginePrimary = "_id_";

/** Converts a BUCKET index name to the engine's name. */
export function engineName(name: string): string {
  return name === primaryIndex ? enginePrimary : name;
}

export function bucketName(name: string): string {
  return name === enginePrimary ? primaryIndex : name;
}

/** A field of an index, with the name of its type. */
export interface NamedField {
  readonly selector: string;
  readonly type: string;
}

/** Generates a name for an index that the client did not name. */
export function defaultName(fields: readonly NamedField[]): string {
  return fields.map(({ selector, type }) => `selector:${selector}.bsonType:${type}`).join(".");
}

/** Returns the field of a single-field index, or undefined for a compound index. */
export function onlyField(key: BsonDocument): string | undefined {
  const [first] = key.keys();
  return key.size === 1 ? first : undefined;
}
