/** Converts one of MongoDB's time series buckets to its measurements. */
import { COLUMN_BINARY_SUBTYPE, decodeBsonColumn } from "../../../bson/column.ts";
import { ElementCursor, findElement, readField } from "../../../bson/read.ts";
import type { RawValue } from "../../../bson/read.ts";
import { bsonTypes, isDocument } from "../../../bson/types.ts";
import { buildBsonDocument } from "../../../bson/write.ts";
import { DOCUMENT_BYTES_MAX } from "../../../models/documents/bucket-writer.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { FieldReader } from "../request/fields.ts";
import type { TimeseriesOptions } from "./timeseries-options.ts";

/** Ten times MongoDB's default. A limit is needed because a few bytes can encode a very long run. */
const MEASUREMENTS_MAX = 10_000;
/** Version 1 has a document for each field. Versions 2 and 3 have compressed columns. */
const versions: ReadonlySet<number | undefined> = new Set([1, 2, 3]);

type Column = Iterator<RawValue | undefined, void>;

/** Yields the measurements. Throws, possibly after some of them, if the bucket is malformed. */
export function* unpackBucket(
  bucket: Buffer,
  { timeField, metaField }: Pick<TimeseriesOptions, "timeField" | "metaField">,
): Generator<Buffer, void> {
  const control = readField(bucket, "control");
  const data = findElement(bucket, 0, Buffer.from("data"));
  if (!isDocument(control) || data?.type !== bsonTypes.document) {
    throw invalidBucket("'control' and 'data' must be documents");
  }
  const fields = FieldReader.of("control", control);
  if (!versions.has(fields.number("version"))) throw invalidBucket("its version is not 1, 2 or 3");
  const meta = findElement(bucket, 0, Buffer.from("meta"));
  if (meta && metaField === undefined) throw invalidBucket("the collection has no metaField");
  const columns = new Map<string, Column>();
  for (const elements = new ElementCursor(bucket, data.at); elements.next();) {
    columns.set(elements.name, columnOf(elements.toRawValue()));
  }
  const times = columns.get(timeField);
  let count = 0;
  let bytes = 0;
  for (let time = times?.next(); time?.done === false; time = times?.next()) {
    const { value: date } = time;
    if (date?.type !== bsonTypes.date) throw invalidBucket(`'${timeField}' must have only dates`);
    const row = Array.from(columns, ([name, column]) => {
      return { name, value: column === times ? date : column.next().value };
    });
    const measurement = buildBsonDocument((writer) => {
      for (const { name, value } of row) {
        if (value) writer.rawField(name, value);
        if (name === timeField && meta && metaField !== undefined) writer.rawField(metaField, meta);
      }
    });
    bytes += measurement.length;
    if (++count > MEASUREMENTS_MAX || bytes > 1.5 * DOCUMENT_BYTES_MAX) {
      throw invalidBucket(`it has more than ${MEASUREMENTS_MAX} measurements or 24 MB`);
    }
    yield measurement;
  }
  const hasMore = [...columns.values()].some((column) => column.next().done !== true);
  if (count === 0 || hasMore || count !== (fields.number("count") ?? count)) {
    throw invalidBucket(`its fields and its count do not match its ${count} times`);
  }
}

function columnOf(value: RawValue): Column {
  const { type, bytes, at, end } = value;
  if (type === bsonTypes.document) return valuesByPosition(value);
  if (type === bsonTypes.binary && bytes[at + 4] === COLUMN_BINARY_SUBTYPE) {
    return decodeBsonColumn(bytes.subarray(at + 5, end));
  }
  throw invalidBucket("each field of 'data' must be a document or a compressed column");
}

/** Reads a document whose field names are the positions of the measurements that have a value. */
function* valuesByPosition({ bytes, at }: RawValue): Generator<RawValue | undefined, void> {
  let next = 0;
  for (const elements = new ElementCursor(bytes, at); elements.next(); next++) {
    const position = /^\d+$/.test(elements.name) ? Number(elements.name) : -1;
    if (position < next) throw invalidBucket("the positions of a field must ascend");
    for (; next < position; next++) yield undefined;
    yield elements.toRawValue();
  }
}

function invalidBucket(reason: string): Error {
  return mqlError("BadValue", `Invalid time series bucket: ${reason}`);
}
