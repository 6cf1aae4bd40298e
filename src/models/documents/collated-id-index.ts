/**
 * The implicit index that makes the ids of a bucket unique under its collation. The keys of the
 * documents cannot do that, because they are never folded. Clients do not see this index.
 * Its name is one that no other index can have.
 */
import { bsonDocumentFromFields, bsonTypes } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { indexFieldsOf } from "./bucket.ts";
import type { Bucket, Index } from "./bucket.ts";

const NAME = "_id_";

export function collatedIdIndex(id: number, collation: BsonDocument): Index {
  const key = bsonDocumentFromFields({ _id: 1 });
  // Other ids need no entry. A query for a string also matches symbols, so the planner needs those.
  const types = bsonDocumentFromFields({
    $type: [bsonTypes.string, bsonTypes.symbol, bsonTypes.document],
  });
  return {
    id,
    name: NAME,
    key,
    fields: indexFieldsOf(key),
    isUnique: true,
    preparesUnique: false,
    isSparse: false,
    partialFilter: bsonDocumentFromFields({ _id: types }),
    expireAfterSeconds: undefined,
    collation,
    isHidden: false,
    types: undefined,
    others: undefined,
    state: "ready",
    error: undefined,
    hasLongKeys: false,
  };
}

/** Returns the indexes of a bucket without the one on collated ids. */
export function explicitIndexesOf({ indexes }: Bucket): readonly Index[] {
  return indexes.filter(({ name }) => name !== NAME);
}
