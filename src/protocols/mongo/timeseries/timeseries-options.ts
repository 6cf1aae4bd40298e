/** Reads the stored options of a time series collection. */
import type { StringComparator } from "../../../bson/compare.ts";
import { isDocument } from "../../../bson/types.ts";
import type { BucketOptions } from "../../../engine/documents/documents-api.ts";
import { makeCollation } from "../../../mql/make-collation.ts";
import { FieldReader } from "../request/fields.ts";

export interface TimeseriesOptions {
  readonly timeField: string;
  readonly metaField: string | undefined;
  /** A bucket starts at a multiple of this time. */
  readonly roundingMs: number;
  /** All measurements of a bucket are within this time from its start. */
  readonly spanMs: number;
  readonly compareText: StringComparator | undefined;
}

const roundingSeconds: Readonly<Record<string, number>> = { minutes: 3600, hours: 86_400 };

/** Returns undefined for any other kind of collection. */
export function timeseriesOptionsOf(options: BucketOptions): TimeseriesOptions | undefined {
  const timeseries = options.others?.get("timeseries");
  if (!isDocument(timeseries)) return undefined;
  const fields = FieldReader.of("timeseries", timeseries);
  const byGranularity = roundingSeconds[fields.text("granularity") ?? ""] ?? 60;
  const rounding = fields.count("bucketRoundingSeconds") || byGranularity;
  return {
    timeField: fields.text("timeField") ?? fields.missing("timeField"),
    metaField: fields.text("metaField"),
    roundingMs: 1000 * rounding,
    spanMs: 1000 * (fields.count("bucketMaxSpanSeconds") || rounding),
    compareText: options.collation && makeCollation(options.collation)?.compareText,
  };
}

const bucketsPrefix = "system.buckets.";

/** Returns <name> for `system.buckets.<name>`, and undefined for any other value. */
export function timeseriesNameOf(collection: unknown): string | undefined {
  const isBuckets = typeof collection === "string" && collection.startsWith(bucketsPrefix);
  return isBuckets ? collection.slice(bucketsPrefix.length) : undefined;
}
