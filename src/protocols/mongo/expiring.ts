/**
 * Time series and clustered collections, as MongoDB's clients create them. Their documents are like
 * all others; an index that clients do not see removes the old ones.
 */
import { documentOf, isDocument } from "../../bson/types.ts";
import type { BsonDocument, BsonValue } from "../../bson/types.ts";
import type {
  BucketOptions,
  IndexInfo,
  IndexRequest,
} from "../../engine/documents/documents-api.ts";
import { invalidChoice, mqlError } from "../../mql/mql-error.ts";
import { Fields } from "./request/fields.ts";

const expiryName = "expireAfterSeconds";

/** How long a bucket of MongoDB may be, in seconds. */
const spans = { seconds: 3600, minutes: 86_400, hours: 2_592_000 } as const;

export interface ExpiringOptions {
  /** What is kept and returned. */
  readonly options: BsonDocument;
  /** The index that removes old documents; undefined: they are kept. */
  readonly expiry: IndexRequest | undefined;
}

export function expiringOptions(args: Fields): ExpiringOptions {
  const timeseries = args.document("timeseries");
  const expireAfterSeconds = args.count("expireAfterSeconds");
  let timeField = "_id";
  let shown = timeseries;
  if (timeseries !== undefined) {
    const fields = Fields.of("create.timeseries", timeseries);
    timeField = fields.text("timeField") ?? fields.missing("timeField");
    shown = withSpan(fields, timeseries);
  } else if (expireAfterSeconds !== undefined && args.value("clusteredIndex") === undefined) {
    const others = "or when the 'clusteredIndex' option is specified";
    const text = "'expireAfterSeconds' is only supported on time-series collections";
    throw mqlError("InvalidOptions", `${text} ${others}`);
  }
  // The one of a client on this field would be ascending.
  const expiry = { key: documentOf({ [timeField]: -1 }), name: expiryName, expireAfterSeconds };
  return {
    options: documentOf({ expireAfterSeconds, timeseries: shown }),
    expiry: expireAfterSeconds === undefined ? undefined : expiry,
  };
}

function withSpan(fields: Fields, timeseries: BsonDocument): BsonDocument {
  if (timeseries.has("bucketMaxSpanSeconds")) return timeseries;
  const granularity = fields.text("granularity") ?? "seconds";
  const span = Object.entries(spans).find(([name]) => name === granularity)?.[1];
  if (span === undefined) throw invalidChoice("create.timeseries.granularity", granularity);
  const added: readonly (readonly [string, BsonValue])[] = [
    ["granularity", granularity],
    ["bucketMaxSpanSeconds", span],
  ];
  return new Map([...timeseries, ...added]);
}

export function isTimeseries({ others }: BucketOptions): boolean {
  return isDocument(others?.get("timeseries"));
}

/** Whether an index is one that clients do not see. */
export function isExpiry({ others }: BucketOptions, { name }: IndexInfo): boolean {
  return name === expiryName && others?.has(expiryName) === true;
}
