/**
 * Identifies the TTL index that implements the option `expireAfterSeconds` of a time series or
 * clustered collection. MongoDB has no such index, so it must not affect a client's own indexes.
 */
import type { BsonDocument } from "../../bson/types.ts";

/** The name of both the option and the index. */
export const collectionExpiryName = "expireAfterSeconds";

export function isCollectionExpiryIndex(
  { others }: { readonly others?: BsonDocument | undefined },
  { name }: { readonly name: string },
): boolean {
  return name === collectionExpiryName && others?.has(collectionExpiryName) === true;
}
