/**
 * Generates the default index names of BUCKET, and converts between BUCKET's and the engine's
 * names.
 */
import type { BsonDocument } from "../../../bson/types.ts";

/** The name of the _id index, which every bucket has. */
export const primaryIndexName = "primary-index";
const enginePrimary = "_id_";

/** Converts a BUCKET index name to the engine's name. */
export function toEngineIndexName(name: string): string {
  return name === primaryIndexName ? enginePrimary : name;
}

export function fromEngineIndexName(name: string): string {
  return name === enginePrimary ? primaryIndexName : name;
}

/** A field of an index, with the name of its type. */
export interface TypedIndexField {
  readonly selector: string;
  readonly type: string;
}

/** Generates a name for an index that the client did not name. */
export function defaultIndexName(fields: readonly TypedIndexField[]): string {
  return fields.map(({ selector, type }) => `selector:${selector}.bsonType:${type}`).join(".");
}

/** Returns the field of a single-field index, or undefined for a compound index. */
export function singleIndexField(key: BsonDocument): string | undefined {
  const [first] = key.keys();
  return key.size === 1 ? first : undefined;
}
