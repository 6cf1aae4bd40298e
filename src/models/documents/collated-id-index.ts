/**
 * The implicit index that makes the ids of a bucket unique under its collation. The keys of the
 * documents cannot do that, because they are never folded. Clients do not see this index.
 * Its name is one that no other index can have.
 */
import { bsonDocumentFromFields, bsonTypes } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { indexFieldsOf } from "./bucket.ts";
import type { Bucket, BucketSettings, Index } from "./bucket.ts";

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

export function isCollatedIdIndex({ name }: Index): boolean {
  return name === NAME;
}

/** Returns the collation under which a bucket's ids are unique. A view has no ids of its own. */
export function idCollationOf({ collation, others }: BucketSettings): BsonDocument | undefined {
  return others?.has("viewOn") === true ? undefined : collation;
}

/** Whether the bucket needs the index, but was created by a release that did not have it. */
export function lacksCollatedIdIndex({ settings, indexes, isRemoved }: Bucket): boolean {
  return !isRemoved && idCollationOf(settings) !== undefined && !indexes.some(isCollatedIdIndex);
}

/** Returns the indexes of a bucket without the one on collated ids. */
export function explicitIndexesOf({ indexes }: Bucket): readonly Index[] {
  return indexes.filter((index) => !isCollatedIdIndex(index));
}
