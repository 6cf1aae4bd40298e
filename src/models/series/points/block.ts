/**
 * A block holds up to 1,024 points of one series in one window, with all their fields. The times
 * are ascending and unique. series-bytes.ts defines the encoding of numbers.
 *
 *   format u8 (1), point count, last offset minus first, size of the times, column count,
 *   each column: field id minus the previous one, kind u8, size of its data,
 *                if kind & 8: value count,
 *                if kind & 16: minimum and maximum; if also kind & 32: sum
 *   times, data of each column
 *
 *   kind    the type, plus 8: some points lack the field, 16: summary, 32: sum, 64: some integers
 *           are outside the safe range
 *   times   empty if evenly spaced; otherwise the power of ten that divides all distances (u8),
 *           and each offset minus the first, divided by that power (integer-codec.ts)
 *   data    presence flags if some points lack the field, then the values that are present
 *
 * The first offset is stored in the row's key. Columns are decoded on demand.
 */
import type { Column, PresenceFlags } from "../columns/column.ts";
import { fieldTypeCodes, isFieldType, isNumberType } from "../columns/field-type.ts";
import type { FieldType } from "../columns/field-type.ts";
import { decodeColumn, encodeColumn } from "../columns/column-codec.ts";
import { encodeFloats } from "../columns/float-codec.ts";
import type { HeadBuffer } from "./head-buffer.ts";
import { decodeIntegers, encodeIntegers } from "../columns/integer-codec.ts";
import type { PointSource } from "./point-source.ts";
import { corruptPointsError, SeriesByteReader, SeriesByteWriter } from "../columns/series-bytes.ts";
import type { ColumnSummary } from "../columns/series-scan.ts";
import { columnKindMasks, readColumnSummary } from "../columns/summary.ts";

/** The maximum number of points in a block. */
export const BLOCK_POINTS_MAX = 1024;

const FORMAT = 1;
const DISTANCE_MAX = 168 * 3.6e12;
const POWER_MAX = 12;

const directory = new SeriesByteWriter();
const data = new SeriesByteWriter();
const scaled = new Float64Array(BLOCK_POINTS_MAX);

/** The input for a block: rows `start` to `end` (exclusive) of these columns. */
export interface BlockEncoderInput {
  readonly offsets: Float64Array;
  /** The columns in ascending field id order. Each is as long as `offsets`. */
  readonly columns: readonly (readonly [fieldId: number, column: Column])[];
  readonly start: number;
  readonly end: number;
}

/** Encodes a block. The returned bytes are valid until the next call. */
export function encodeBlock(points: BlockEncoderInput): Uint8Array {
  const { offsets, start, end } = points;
  const first = offsets[start] as number;
  directory.at = 0;
  data.at = 0;
  encodeTimes(data, offsets.subarray(start, end));
  directory.u8(FORMAT);
  directory.integer(end - start);
  directory.integer((offsets[end - 1] as number) - first);
  directory.integer(data.at);
  const columns = points.columns.filter(([, { present }]) => hasAny(present, start, end));
  directory.integer(columns.length);
  let before = 0;
  for (const [fieldId, column] of columns) {
    directory.integer(fieldId - before);
    before = fieldId;
    encodeEntry(column, start, end);
  }
  directory.raw(data.written());
  return directory.written();
}

const single = new Float64Array(1);

/**
 * Encodes one row of a head as a block without building columns first. With many series, most have
 * only one point per head. Returns undefined unless all values are floats or safe integers.
 */
export function encodeSinglePointBlock(head: HeadBuffer, row: number): Uint8Array | undefined {
  const shape = head.shapeOf(row);
  const ids = shape.sortedIds;
  directory.at = 0;
  data.at = 0;
  directory.u8(FORMAT);
  for (const number of [1, 0, 0, ids.length]) directory.integer(number);
  let before = 0;
  for (const id of ids) {
    const position = shape.indexOfField(id);
    const type = shape.typeAt(position);
    const value = head.value(head.valueOf(row, position));
    // Give up on non-numeric values and on NaN, which stands for an integer too large for a double.
    if (!isNumberType(type) || value !== value) return undefined;
    single[0] = value;
    const at = data.at;
    if (type === fieldTypeCodes.float) encodeFloats(data, single, 1);
    else encodeIntegers(data, single, 1);
    directory.integer(id - before);
    directory.u8(type);
    directory.integer(data.at - at);
    before = id;
  }
  directory.raw(data.written());
  return directory.written();
}

function encodeEntry(column: Column, start: number, end: number): void {
  const at = data.at;
  const coded = encodeColumn(data, column, { start, end });
  directory.u8(column.type | coded.kind);
  directory.integer(data.at - at);
  if ((coded.kind & columnKindMasks.sparse) !== 0) directory.integer(coded.count);
  if (coded.summary === undefined) return;
  directory.double(coded.summary.min);
  directory.double(coded.summary.max);
  if (coded.summary.sum !== undefined) directory.double(coded.summary.sum);
}

function hasAny(present: PresenceFlags, start: number, end: number): boolean {
  if (present === undefined) return true;
  for (let i = start; i < end; i++) if (present[i] === 1) return true;
  return false;
}

function encodeTimes(writer: SeriesByteWriter, offsets: Float64Array): void {
  const count = offsets.length;
  const first = offsets[0] as number;
  const step = ((offsets[count - 1] as number) - first) / (count - 1);
  if (count <= 2 || offsets.every((offset, i) => offset - first === i * step)) return;
  let power = POWER_MAX;
  let unit = 10 ** power;
  for (let i = 1; i < count; i++) {
    while (((offsets[i] as number) - first) % unit !== 0) unit = 10 ** --power;
  }
  for (let i = 0; i < count; i++) scaled[i] = ((offsets[i] as number) - first) / unit;
  writer.u8(power);
  encodeIntegers(writer, scaled, count);
}

interface ColumnEntry {
  readonly fieldId: number;
  readonly type: FieldType;
  readonly kind: number;
  readonly count: number;
  readonly summary: ColumnSummary | undefined;
  /** The position of the column's data in the block. */
  start: number;
  readonly length: number;
}

/** Reads a stored block. Every method that decodes bytes throws CORRUPTION if they are damaged. */
export class BlockPointSource implements PointSource {
  readonly sequence: number;
  readonly count: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly hasRepeats = false;
  /** The encoded size of the block. */
  readonly byteLength: number;
  readonly #bytes: Uint8Array;
  readonly #timesAt: number;
  readonly #timesEnd: number;
  readonly #entries: readonly ColumnEntry[];
  readonly #columns = new Map<number, Column>();
  #offsets: Float64Array | undefined;

  constructor(bytes: Uint8Array, position: { readonly sequence: number; readonly first: number }) {
    this.sequence = position.sequence;
    this.byteLength = bytes.length;
    this.#bytes = bytes;
    this.firstOffset = position.first;
    const reader = new SeriesByteReader(bytes);
    if (reader.u8() !== FORMAT) throw corruptPointsError("the format of a block is not 1");
    this.count = reader.integerInRange(1, BLOCK_POINTS_MAX);
    this.lastOffset = position.first + reader.integerInRange(0, DISTANCE_MAX);
    const timesLength = reader.integerInRange(0, reader.left);
    this.#entries = readEntries(reader, this.count);
    this.#timesAt = reader.at;
    this.#timesEnd = reader.at + timesLength;
    let at = this.#timesEnd;
    for (const entry of this.#entries) {
      entry.start = at;
      at += entry.length;
    }
    if (at !== bytes.length) throw corruptPointsError("a block is not as long as its columns");
  }

  offsets(): Float64Array {
    return (this.#offsets ??= this.#readOffsets());
  }

  fieldIds(): readonly number[] {
    return this.#entries.map(({ fieldId }) => fieldId);
  }

  column(fieldId: number): Column | undefined {
    const known = this.#columns.get(fieldId);
    if (known !== undefined) return known;
    const entry = this.#entryOf(fieldId);
    if (entry === undefined) return undefined;
    const { type, kind, count } = entry;
    const reader = new SeriesByteReader(
      this.#bytes.subarray(entry.start, entry.start + entry.length),
    );
    const column = decodeColumn(reader, { type, kind, count, points: this.count });
    if (reader.left > 0) throw corruptPointsError("a column has bytes after its last value");
    this.#columns.set(fieldId, column);
    return column;
  }

  summary(fieldId: number): ColumnSummary | "absent" | undefined {
    const entry = this.#entryOf(fieldId);
    return entry === undefined ? "absent" : entry.summary;
  }

  textBytes(fieldIds: readonly number[]): number {
    let bytes = 0;
    for (const { type, fieldId, length } of this.#entries)
      if (type === fieldTypeCodes.string && fieldIds.includes(fieldId)) bytes += length;
    return bytes;
  }

  #entryOf(fieldId: number): ColumnEntry | undefined {
    return this.#entries.find((entry) => entry.fieldId === fieldId);
  }

  #readOffsets(): Float64Array {
    const { firstOffset: first, lastOffset: last, count } = this;
    if (this.#timesAt === this.#timesEnd) return evenOffsets(first, last, count);
    const reader = new SeriesByteReader(this.#bytes.subarray(this.#timesAt, this.#timesEnd));
    const power = reader.u8();
    if (power > POWER_MAX) throw corruptPointsError(`times are in units of 10^${power} ns`);
    const unit = 10 ** power;
    const offsets = decodeIntegers(reader, count);
    let before = Number.NEGATIVE_INFINITY;
    for (let i = 0; i < count; i++) {
      const offset = (offsets[i] as number) * unit + first;
      if (offset <= before) throw corruptPointsError("times of a block do not ascend");
      offsets[i] = before = offset;
    }
    if (offsets[0] !== first || before !== last)
      throw corruptPointsError("times do not match the header");
    return offsets;
  }
}

function evenOffsets(first: number, last: number, count: number): Float64Array {
  const step = count === 1 ? 0 : (last - first) / (count - 1);
  if (count > 1 && (step < 1 || !Number.isInteger(step))) {
    throw corruptPointsError("times of a block are not even");
  }
  const offsets = new Float64Array(count);
  for (let i = 0; i < count; i++) offsets[i] = first + i * step;
  return offsets;
}

function readEntries(reader: SeriesByteReader, points: number): readonly ColumnEntry[] {
  const entries: ColumnEntry[] = [];
  const columns = reader.integerInRange(0, reader.left);
  let fieldId = 0;
  for (let i = 0; i < columns; i++) {
    fieldId += reader.integerInRange(i === 0 ? 0 : 1, 0xffff);
    const kind = reader.u8();
    const type = (kind & columnKindMasks.type) as FieldType;
    if (!isFieldType(type)) throw corruptPointsError("no such type");
    const length = reader.integerInRange(0, reader.left);
    const count = (kind & columnKindMasks.sparse) === 0 ? points : reader.integerInRange(1, points);
    const summary = readColumnSummary(reader, { kind, count });
    entries.push({ fieldId, type, kind, count, summary, start: 0, length });
  }
  return entries;
}
