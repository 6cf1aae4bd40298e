/**
 * A chunk is a row that holds the points of one write in arrival order. Chunks are read to rebuild
 * the heads at startup, while long-term data is sorted into blocks. The format therefore favors
 * write speed over size. series-bytes.ts defines the encoding of numbers.
 *
 *   format u8 (1), policy, window hours, row count, total value count, shape count,
 *   each shape: measurement, field count, each field: id, type u8
 *   each row:   flags u8 (1: same time as the previous row, 2: same shape as the previous row),
 *               series id minus that of the previous row,
 *               unless flag 2: shape,
 *               unless flag 1: seconds minus those of the previous row, ns,
 *               each field: boolean 0 or 1; integer; double; string: length, UTF-8
 *
 * For the first row, the previous series, second, ns and shape are all 0.
 */
import { fieldTypeCodes, isFieldType } from "../columns/field-type.ts";
import type { SeriesByteWriter } from "../columns/series-bytes.ts";
import {
  corruptPointsError,
  ENCODED_NUMBER_BYTES_MAX,
  putBigInteger,
  putDouble,
  putInteger,
  SeriesByteReader,
} from "../columns/series-bytes.ts";
import { RowSchemaInterner } from "../lines/row-schema.ts";
import type { RowSchema, RowSchemaFields } from "../lines/row-schema.ts";
import { WINDOW_HOURS_MAX } from "../catalog/series-time.ts";
import type { WriteBatch } from "../lines/write-batch.ts";

const FORMAT = 1;
const SAME_TIME = 1;
const SAME_SHAPE = 2;
const U32_MAX = 0xffffffff;
const SECONDS_MAX = 9_223_372_037;
/** The maximum size of a row header: flags, series, shape, seconds and nanoseconds. */
const ROW_BYTES_MAX = 1 + 4 * ENCODED_NUMBER_BYTES_MAX;
/** The minimum size of a row. A chunk that claims more rows than could fit is damaged. */
const ROW_BYTES_MIN = 2;

/** Writes the batch; `shapes[i]` is the shape of row i. */
export function encodeChunk(
  writer: SeriesByteWriter,
  batch: WriteBatch,
  shapes: readonly RowSchema[] = shapesOf(batch),
): Buffer {
  writer.at = 0;
  const numbers = writeHeader(writer, batch, shapes);
  const { seriesIds, seconds, nanos, rows } = batch;
  let series = 0;
  let second = 0;
  let nano = 0;
  let shapeNumber = 0;
  for (let row = 0; row < rows; row++) {
    const shape = shapes[row] as RowSchema;
    writer.reserve(ROW_BYTES_MAX + shape.size * ENCODED_NUMBER_BYTES_MAX);
    const { bytes } = writer;
    const isSameTime = seconds[row] === second && nanos[row] === nano;
    const number =
      row > 0 && shape === shapes[row - 1] ? shapeNumber : (numbers.get(shape) as number);
    const isSameShape = number === shapeNumber;
    let { at } = writer;
    bytes[at++] = (isSameTime ? SAME_TIME : 0) | (isSameShape ? SAME_SHAPE : 0);
    at = putInteger(bytes, at, (seriesIds[row] as number) - series);
    series = seriesIds[row] as number;
    if (!isSameShape) at = putInteger(bytes, at, (shapeNumber = number));
    if (!isSameTime) {
      at = putInteger(bytes, at, (seconds[row] as number) - second);
      at = putInteger(bytes, at, (nano = nanos[row] as number));
      second = seconds[row] as number;
    }
    writer.at = at;
    writeValues(writer, batch, { shape, start: batch.fieldStart[row] as number });
  }
  return writer.written();
}

export function shapesOf(batch: WriteBatch): RowSchema[] {
  const table = new RowSchemaInterner();
  const shapes: RowSchema[] = [];
  shapes.length = batch.rows;
  for (let row = 0; row < batch.rows; row++) shapes[row] = table.of(batch, row);
  return shapes;
}

function writeHeader(
  writer: SeriesByteWriter,
  batch: WriteBatch,
  shapes: readonly RowSchema[],
): ReadonlyMap<RowSchema, number> {
  const numbers = new Map<RowSchema, number>();
  let last: RowSchema | undefined;
  for (const shape of shapes) {
    if (shape !== last && !numbers.has(shape)) numbers.set(shape, numbers.size);
    last = shape;
  }
  writer.u8(FORMAT);
  writer.integer(batch.policyId);
  writer.integer(batch.windowHours);
  writer.integer(batch.rows);
  writer.integer((batch.fieldStart[batch.rows] as number) - (batch.fieldStart[0] as number));
  writer.integer(numbers.size);
  for (const shape of numbers.keys()) {
    writer.integer(shape.measurementId);
    writer.integer(shape.size);
    for (let i = 0; i < shape.size; i++) {
      writer.integer(shape.fieldIds[i] as number);
      writer.u8(shape.types[i] as number);
    }
  }
  return numbers;
}

/** Writes a row's values. The caller has reserved space for everything except strings. */
function writeValues(
  writer: SeriesByteWriter,
  batch: WriteBatch,
  row: { readonly shape: RowSchema; readonly start: number },
): void {
  const { types, size } = row.shape;
  const { values } = batch;
  let { bytes, at } = writer;
  for (let i = 0; i < size; i++) {
    const value = values[row.start + i] as number;
    const type = types[i];
    if (type === fieldTypeCodes.float) at = putDouble(bytes, at, value);
    else if (type === fieldTypeCodes.string) {
      writer.at = at;
      writer.text(batch.texts[value] as string);
      writer.reserve((size - i) * ENCODED_NUMBER_BYTES_MAX);
      ({ bytes, at } = writer);
    } else if (value === value) at = putInteger(bytes, at, value);
    else at = putBigInteger(bytes, at, batch.bigs.get(row.start + i) as bigint);
  }
  writer.at = at;
}

/** Decodes a chunk. Throws CORRUPTION if it is invalid. */
export function decodeChunk(bytes: Uint8Array): WriteBatch {
  const reader = new SeriesByteReader(bytes);
  if (reader.u8() !== FORMAT) throw corruptPointsError("the format of a chunk is not 1");
  const policyId = reader.integerInRange(0, U32_MAX);
  const windowHours = reader.integerInRange(1, WINDOW_HOURS_MAX);
  const rows = reader.integerInRange(0, reader.left / ROW_BYTES_MIN);
  const values = reader.integerInRange(0, reader.left);
  const shapes = readShapes(reader);
  const batch = new DecodedBatch({ policyId, windowHours, rows, values });
  readRows(reader, batch, shapes);
  if (reader.left > 0) throw corruptPointsError("a chunk has bytes after its last row");
  return batch;
}

/** Returns the id of the retention policy that a chunk's points belong to. */
export function readChunkPolicyId(bytes: Uint8Array): number {
  const reader = new SeriesByteReader(bytes);
  if (reader.u8() !== FORMAT) throw corruptPointsError("the format of a chunk is not 1");
  return reader.integerInRange(0, U32_MAX);
}

class DecodedBatch implements WriteBatch {
  readonly policyId: number;
  readonly windowHours: number;
  readonly rows: number;
  readonly measurementIds: Uint32Array;
  readonly seriesIds: Uint32Array;
  readonly seconds: Float64Array;
  readonly nanos: Float64Array;
  readonly fieldStart: Uint32Array;
  readonly fieldIds: Uint16Array;
  readonly fieldTypes: Uint8Array;
  readonly values: Float64Array;
  readonly texts: string[] = [];
  readonly bigs = new Map<number, bigint>();

  constructor(size: {
    readonly policyId: number;
    readonly windowHours: number;
    readonly rows: number;
    readonly values: number;
  }) {
    const { rows, values } = size;
    this.policyId = size.policyId;
    this.windowHours = size.windowHours;
    this.rows = rows;
    this.measurementIds = new Uint32Array(rows);
    this.seriesIds = new Uint32Array(rows);
    this.seconds = new Float64Array(rows);
    this.nanos = new Float64Array(rows);
    this.fieldStart = new Uint32Array(rows + 1);
    this.fieldIds = new Uint16Array(values);
    this.fieldTypes = new Uint8Array(values);
    this.values = new Float64Array(values);
  }
}

function readShapes(reader: SeriesByteReader): readonly RowSchemaFields[] {
  return Array.from({ length: reader.integerInRange(0, reader.left) }, () => {
    const measurementId = reader.integerInRange(0, U32_MAX);
    const size = reader.integerInRange(0, reader.left / 2);
    const fieldIds = new Uint16Array(size);
    const types = new Uint8Array(size);
    for (let i = 0; i < size; i++) {
      fieldIds[i] = reader.integerInRange(0, 0xffff);
      const type = reader.u8();
      if (!isFieldType(type)) throw corruptPointsError("no such type");
      types[i] = type;
    }
    return { measurementId, fieldIds, types };
  });
}

function readRows(
  reader: SeriesByteReader,
  batch: DecodedBatch,
  shapes: readonly RowSchemaFields[],
): void {
  let series = 0;
  let second = 0;
  let nano = 0;
  let shapeNumber = 0;
  let at = 0;
  for (let row = 0; row < batch.rows; row++) {
    const flags = reader.u8();
    series += reader.integerInRange(-series, U32_MAX - series);
    if ((flags & SAME_SHAPE) === 0) shapeNumber = reader.integerInRange(0, shapes.length - 1);
    if ((flags & SAME_TIME) === 0) {
      second += reader.integerInRange(-SECONDS_MAX - second, SECONDS_MAX - second);
      nano = reader.integerInRange(0, 999_999_999);
    }
    const shape = shapes[shapeNumber];
    if (shape === undefined || at + shape.types.length > batch.values.length) {
      throw corruptPointsError("a chunk has fewer values than its rows");
    }
    batch.seriesIds[row] = series;
    batch.measurementIds[row] = shape.measurementId;
    batch.seconds[row] = second;
    batch.nanos[row] = nano;
    readValues(reader, batch, { shape, at });
    at += shape.types.length;
    batch.fieldStart[row + 1] = at;
  }
  if (at !== batch.values.length) throw corruptPointsError("a chunk has more values than its rows");
}

function readValues(
  reader: SeriesByteReader,
  batch: DecodedBatch,
  row: { readonly shape: RowSchemaFields; readonly at: number },
): void {
  const { types, fieldIds } = row.shape;
  batch.fieldIds.set(fieldIds, row.at);
  batch.fieldTypes.set(types, row.at);
  for (let i = 0; i < types.length; i++) {
    const type = types[i];
    let value: number;
    if (type === fieldTypeCodes.float) value = reader.double();
    else if (type === fieldTypeCodes.string) value = batch.texts.push(reader.text()) - 1;
    else if (type === fieldTypeCodes.boolean) value = reader.integerInRange(0, 1);
    else {
      value = reader.integer();
      if (type === fieldTypeCodes.unsigned && !(value >= 0)) {
        // Unsigned values of 2^63 and above are stored with the bit pattern of a negative integer.
        batch.bigs.set(row.at + i, BigInt.asUintN(64, value < 0 ? BigInt(value) : reader.big));
        value = Number.NaN;
      } else if (value !== value) batch.bigs.set(row.at + i, reader.big);
    }
    batch.values[row.at + i] = value;
  }
}
