/**
 * Handles the options of MongoDB's time-series and clustered collections. Both are stored as
 * ordinary collections, with a hidden TTL index that removes expired documents.
 */
import { bsonDocumentFromFields, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import type { BucketOptions, IndexRequest } from "../../engine/documents/documents-api.ts";
import { collectionExpiryName } from "../../models/documents/collection-expiry-index.ts";
import { invalidEnumValueError, mqlError } from "../../mql/mql-error.ts";
import { FieldReader } from "./request/fields.ts";

/** MongoDB's bucketMaxSpanSeconds for each time-series granularity. */
const spans = { seconds: 3600, minutes: 86_400, hours: 2_592_000 } as const;

export interface CollectionExpiry {
  /** The options to store with the collection and return to clients. */
  readonly options: BsonDocument;
  /** The hidden TTL index, or undefined if documents do not expire. */
  readonly expiry: IndexRequest | undefined;
}

export function parseCollectionExpiry(args: FieldReader): CollectionExpiry {
  const timeseries = args.document("timeseries");
  const expireAfterSeconds = args.count("expireAfterSeconds");
  let timeField = "_id";
  let shown = timeseries;
  if (timeseries !== undefined) {
    const fields = FieldReader.of("create.timeseries", timeseries);
    timeField = fields.text("timeField") ?? fields.missing("timeField");
    shown = withSpan(fields, timeseries);
  } else if (expireAfterSeconds !== undefined && args.value("clusteredIndex") === undefined) {
    const others = "or when the 'clusteredIndex' option is specified";
    const text = "'expireAfterSeconds' is only supported on time-series collections";
    throw mqlError("InvalidOptions", `${text} ${others}`);
  }
  // A query without a sort returns the order of this index, which must be the oldest first. Only
  // the key on _id is descending, because {_id: 1} would be taken for the implicit index.
  const expiry = {
    key: bsonDocumentFromFields({ [timeField]: timeField === "_id" ? -1 : 1 }),
    name: collectionExpiryName,
    expireAfterSeconds,
  };
  return {
    options: bsonDocumentFromFields({ expireAfterSeconds, timeseries: shown }),
    expiry: expireAfterSeconds === undefined ? undefined : expiry,
  };
}

function withSpan(fields: FieldReader, timeseries: BsonDocument): BsonDocument {
  if (timeseries.has("bucketMaxSpanSeconds")) return timeseries;
  const granularity = fields.text("granularity") ?? "seconds";
  const span = Object.entries(spans).find(([name]) => name === granularity)?.[1];
  if (span === undefined) throw invalidEnumValueError("create.timeseries.granularity", granularity);
  const added: readonly (readonly [string, BsonValue])[] = [
    ["granularity", granularity],
    ["bucketMaxSpanSeconds", span],
  ];
  return new Map([...timeseries, ...added]);
}

export function isTimeseries({ others }: BucketOptions): boolean {
  return isDocument(others?.get("timeseries"));
}
