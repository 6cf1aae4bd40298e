/**
 * Groups measurements into MongoDB's uncompressed time series buckets (version 1).
 *
 * The measurements of a bucket have the same meta value, and the same fields with the same types at
 * every depth. MongoDB rejects a bucket in which the type of a field varies, and with equal fields
 * the bounds in `control`, by which its queries skip buckets, are simply those of each scalar.
 */
import { compareValues } from "../../../bson/compare.ts";
import type { StringComparator } from "../../../bson/compare.ts";
import { ElementCursor, findElement, readDocument, readField } from "../../../bson/read.ts";
import { BsonDate, bsonTypes, isArray, isDocument, ObjectId } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { buildBsonDocument } from "../../../bson/write.ts";
import { DOCUMENT_BYTES_MAX } from "../../../models/documents/bucket-writer.ts";
import { formatValueForError } from "../../../mql/format-value-for-error.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import type { Random } from "../../../ports/random.ts";
import type { TimeseriesOptions } from "./timeseries-options.ts";

/** MongoDB's default limits for a bucket. */
const MEASUREMENTS_MAX = 1000;
const BYTES_MAX = 125 * 1024;

interface OpenBucket {
  readonly measurements: Buffer[];
  bytes: number;
  earliestMs: number;
  min: BsonValue;
  max: BsonValue;
}

/** Yields the buckets, and undefined after each measurement so that the caller can pause. */
export function* packBuckets(
  measurements: readonly Buffer[],
  options: TimeseriesOptions,
  random: Random,
): Generator<Buffer | undefined, void> {
  const { timeField, metaField, roundingMs, spanMs, compareText } = options;
  const windowMs = Math.max(roundDown(spanMs, roundingMs), 1);
  const open = new Map<string, OpenBucket>();
  for (const measurement of measurements) {
    const fields = new Map(readDocument(measurement));
    const time = fields.get(timeField);
    if (!(time instanceof BsonDate)) throw unfit(measurement, `has no date in '${timeField}'`);
    if (metaField !== undefined) fields.delete(metaField);
    const meta = metaOf(measurement, options);
    const metaKey = meta && measurement.toString("hex", meta.nameAt - 1, meta.end);
    const key = `${roundDown(time.ms, windowMs)} ${metaKey} ${shapeOf(measurement, 0)}`;
    let bucket = open.get(key);
    const isFull = bucket?.measurements.length === MEASUREMENTS_MAX;
    if (bucket && (isFull || bucket.bytes + measurement.length > BYTES_MAX)) {
      yield encodeBucket(bucket, options, random);
      bucket = undefined;
    }
    bucket ??= { measurements: [], bytes: 0, earliestMs: time.ms, min: fields, max: fields };
    open.set(key, bucket);
    bucket.measurements.push(measurement);
    bucket.bytes += measurement.length;
    bucket.earliestMs = Math.min(bucket.earliestMs, time.ms);
    bucket.min = bound(bucket.min, fields, { sign: -1, compareText });
    bucket.max = bound(bucket.max, fields, { sign: 1, compareText });
    yield undefined;
  }
  for (const bucket of open.values()) yield encodeBucket(bucket, options, random);
}

function roundDown(value: number, unit: number): number {
  return Math.floor(value / unit) * unit;
}

function metaOf(measurement: Buffer, { metaField }: TimeseriesOptions): ElementCursor | undefined {
  return metaField === undefined ? undefined : findElement(measurement, 0, Buffer.from(metaField));
}

/** Returns a text that is equal for documents with the same field names and types. */
function shapeOf(bytes: Buffer, at: number): string {
  let shape = "";
  for (const elements = new ElementCursor(bytes, at); elements.next();) {
    const { type, name } = elements;
    const isNested = type === bsonTypes.document || type === bsonTypes.array;
    // A bucket may mix the numeric types, and drivers choose among them by value.
    const isNumber = type === bsonTypes.int32 || type === bsonTypes.int64;
    shape += `${isNumber ? bsonTypes.double : type} ${name}\0`;
    if (isNested) shape += `${shapeOf(bytes, elements.at)})`;
  }
  return shape;
}

/** Combines two values of one shape into the lesser (-1) or greater (1) of each of their scalars. */
function bound(
  known: BsonValue,
  added: BsonValue,
  order: { readonly sign: number; readonly compareText: StringComparator | undefined },
): BsonValue {
  if (known === added) return known;
  if (isDocument(known) && isDocument(added)) {
    const fields = new Map<string, BsonValue>();
    for (const [name, value] of known)
      fields.set(name, bound(value, added.get(name) ?? null, order));
    return fields;
  }
  if (isArray(known) && isArray(added)) {
    return known.map((value, at) => bound(value, added[at] ?? null, order));
  }
  return order.sign * compareValues(added, known, order.compareText) > 0 ? added : known;
}

function encodeBucket(bucket: OpenBucket, options: TimeseriesOptions, random: Random): Buffer {
  const { measurements, earliestMs, min, max } = bucket;
  const first = measurements[0] as Buffer;
  const startMs = roundDown(earliestMs, options.roundingMs);
  // MongoDB finds and expires buckets by the time in their _id.
  const seconds = ((startMs / 1000) >>> 0).toString(16).padStart(8, "0");
  const start = new Map(isDocument(min) ? min : []).set(options.timeField, new BsonDate(startMs));
  const meta = metaOf(first, options);
  const encoded = buildBsonDocument((writer) => {
    writer.field("_id", new ObjectId(seconds + Buffer.from(random.bytes(8)).toString("hex")));
    writer.beginDocument("control");
    writer.field("version", 1);
    writer.field("min", start);
    writer.field("max", max);
    writer.end();
    if (meta !== undefined) writer.rawField("meta", meta);
    writer.beginDocument("data");
    const rows = measurements.map((measurement) => new ElementCursor(measurement));
    while (rows.every((row) => row.next())) {
      const { name } = rows[0] as ElementCursor;
      if (name === options.metaField) continue;
      writer.beginDocument(name);
      for (const [at, row] of rows.entries()) writer.rawField(String(at), row);
      writer.end();
    }
    writer.end();
  });
  if (encoded.length > DOCUMENT_BYTES_MAX) throw unfit(first, "is too large");
  return encoded;
}

function unfit(measurement: Buffer, reason: string): Error {
  const id = formatValueForError(readField(measurement, "_id") ?? null);
  const text = `The document with _id ${id} ${reason}, so it does not fit a time series bucket`;
  return mqlError("BadValue", `${text}. Change it, or use mongoexport or cronosdb backup`);
}
