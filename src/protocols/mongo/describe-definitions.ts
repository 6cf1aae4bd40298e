/** Converts the options of collections and indexes to MongoDB's format. */
import { bsonDocumentFromFields, isDocument } from "../../bson/types.ts";
import type { BsonDocument } from "../../bson/types.ts";
import type { BucketOptions, IndexRequest } from "../../engine/documents/documents-api.ts";
import { withCollationDefaults } from "../../mql/full-collation.ts";

export function describeCollectionOptions(options: BucketOptions): BsonDocument {
  const { validator, validationLevel, validationAction, others, collation } = options;
  return bsonDocumentFromFields({
    ...Object.fromEntries(others ?? []),
    validator,
    // Default values are omitted, as in MongoDB.
    validationLevel: validationLevel === "strict" ? undefined : validationLevel,
    validationAction: validationAction === "error" ? undefined : validationAction,
    collation: withCollationDefaults(collation),
  });
}

/** Returns the specification of the implicit _id index. */
export function describeIdIndex({ collation, others }: BucketOptions): BsonDocument {
  const clustered = others?.get("clusteredIndex");
  if (isDocument(clustered)) {
    const expireAfterSeconds = others?.get("expireAfterSeconds");
    return bsonDocumentFromFields({
      ...Object.fromEntries(clustered),
      expireAfterSeconds,
      clustered: true,
    });
  }
  const key = bsonDocumentFromFields({ _id: 1 });
  return bsonDocumentFromFields({
    v: 2,
    key,
    name: "_id_",
    collation: withCollationDefaults(collation),
  });
}

export function describeIndex(index: IndexRequest): BsonDocument {
  return bsonDocumentFromFields({
    v: 2,
    key: index.key,
    name: index.name,
    unique: index.isUnique === true ? true : undefined,
    prepareUnique: index.preparesUnique === true ? true : undefined,
    sparse: index.isSparse === true ? true : undefined,
    partialFilterExpression: index.partialFilter,
    expireAfterSeconds: index.expireAfterSeconds,
    collation: withCollationDefaults(index.collation),
    hidden: index.isHidden === true ? true : undefined,
    ...Object.fromEntries(index.others ?? []),
  });
}
