/** Encodes and decodes one column of a block. block.ts describes the surrounding layout. */
import type { Column, PresenceFlags } from "./column.ts";
import { fieldTypeCodes } from "./field-type.ts";
import type { FieldType } from "./field-type.ts";
import { decodeFlags, encodeFlags } from "./flag-codec.ts";
import { decodeXorDoubles, decodeFloats, encodeXorDoubles, encodeFloats } from "./float-codec.ts";
import { decodeIntegers, encodeIntegers } from "./integer-codec.ts";
import type { SeriesByteReader, SeriesByteWriter } from "./series-bytes.ts";
import { columnKindMasks, summarizeNumbers } from "./summary.ts";
import type { NumberSummary } from "./summary.ts";
import { decodeStringColumn, encodeStringColumn } from "./text-codec.ts";
import { corruptPointsError } from "./series-bytes.ts";

/** The metadata of an encoded column, which is stored in the block's directory. */
interface CodedColumn {
  /** The `columnKindMasks` flags, without the type bits. */
  readonly kind: number;
  /** The number of points that have a value. */
  readonly count: number;
  readonly summary: NumberSummary | undefined;
}

interface Rows {
  readonly start: number;
  readonly end: number;
}

/** Encodes a range of a column's rows. At least one of the rows must have a value. */
export function encodeColumn(writer: SeriesByteWriter, column: Column, rows: Rows): CodedColumn {
  const { start, end } = rows;
  const present = column.present?.subarray(start, end);
  let count = end - start;
  let sparse = 0;
  if (present?.includes(0) === true) {
    sparse = columnKindMasks.sparse;
    encodeFlags(writer, present, count);
    count = present.reduce((sum, flag) => sum + flag, 0);
  }
  const presenceFlags = sparse === 0 ? undefined : present;
  if (column.type === fieldTypeCodes.string) {
    const texts = column.values.slice(start, end);
    encodeStringColumn(
      writer,
      presenceFlags === undefined ? texts : texts.filter((_, i) => presenceFlags[i] === 1),
    );
    return { kind: sparse, count, summary: undefined };
  }
  if (column.type === fieldTypeCodes.boolean) {
    encodeFlags(writer, dense(column.values.subarray(start, end), presenceFlags), count);
    return { kind: sparse, count, summary: undefined };
  }
  if (!(column.values instanceof Float64Array)) {
    const values = dense(column.values.slice(start, end), presenceFlags);
    encodeXorDoubles(writer, new Float64Array(values.buffer), count);
    return { kind: sparse | columnKindMasks.wide, count, summary: undefined };
  }
  const values = dense(column.values.subarray(start, end), presenceFlags);
  if (column.type === fieldTypeCodes.float) encodeFloats(writer, values, count);
  else encodeIntegers(writer, values, count);
  const summary = summarizeNumbers(values, count);
  if (summary === undefined) return { kind: sparse, count, summary };
  const sum = summary.sum === undefined ? 0 : columnKindMasks.sum;
  return { kind: sparse | columnKindMasks.summary | sum, count, summary };
}

/** Returns only the values that are present, without gaps. */
function dense<T extends Float64Array | BigInt64Array | BigUint64Array | Uint8Array>(
  values: T,
  present: PresenceFlags,
): T {
  if (present === undefined) return values;
  return values.filter((_value, i) => present[i] === 1) as T;
}

/** A column's entry in the directory of its block. */
interface StoredColumn {
  readonly type: FieldType;
  readonly kind: number;
  readonly count: number;
  readonly points: number;
}

/** Decodes the output of encodeColumn(). Throws CORRUPTION if the bytes are invalid. */
export function decodeColumn(reader: SeriesByteReader, column: StoredColumn): Column {
  const { type, count, points } = column;
  const present = readPresence(reader, column);
  if (type === fieldTypeCodes.string) {
    const texts = decodeStringColumn(reader, count);
    return {
      type,
      values: present === undefined ? texts : expandSparseStrings(texts, present),
      present,
    };
  }
  if (type === fieldTypeCodes.boolean) {
    const values = decodeFlags(reader, count);
    return { type, values: expandSparse(values, Uint8Array, present), present };
  }
  if (type === fieldTypeCodes.float) {
    const values = decodeFloats(reader, count);
    return { type, values: expandSparse(values, Float64Array, present), present };
  }
  if ((column.kind & columnKindMasks.wide) !== 0) {
    const values = expandSparseBigInts(
      new BigInt64Array(decodeXorDoubles(reader, count).buffer),
      points,
      present,
    );
    if (type === fieldTypeCodes.integer) return { type, values, present };
    return { type, values: new BigUint64Array(values.buffer), present };
  }
  const values = decodeIntegers(reader, count);
  return { type, values: expandSparse(values, Float64Array, present), present };
}

function readPresence(reader: SeriesByteReader, column: StoredColumn): PresenceFlags {
  if ((column.kind & columnKindMasks.sparse) === 0) return undefined;
  const present = decodeFlags(reader, column.points);
  let count = 0;
  for (const flag of present) count += flag;
  if (count !== column.count)
    throw corruptPointsError("the number of values does not match the header");
  return present;
}

/** Reverses dense() by moving each value to the index of its point. */
function expandSparse<T extends Float64Array | Uint8Array>(
  values: T,
  ArrayType: new (length: number) => T,
  present: PresenceFlags,
): T {
  if (present === undefined) return values;
  const into = new ArrayType(present.length);
  let next = 0;
  for (let i = 0; i < present.length; i++) {
    if (present[i] === 1) into[i] = values[next++] as number;
  }
  return into;
}

function expandSparseBigInts(
  values: BigInt64Array,
  points: number,
  present: PresenceFlags,
): BigInt64Array {
  if (present === undefined) return values;
  const into = new BigInt64Array(points);
  let next = 0;
  for (let i = 0; i < points; i++) if (present[i] === 1) into[i] = values[next++] as bigint;
  return into;
}

function expandSparseStrings(texts: readonly string[], present: Uint8Array): string[] {
  let next = 0;
  return Array.from(present, (flag) => (flag === 1 ? (texts[next++] as string) : ""));
}
