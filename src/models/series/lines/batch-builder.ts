/**
 * A reusable WriteBatch that is filled row by row. The caller adds the fields of a row, and then
 * either completes the row with endRow() or discards it with dropRow().
 */
import type { FieldType } from "../columns/field-type.ts";
import { fieldTypeCodes } from "../columns/field-type.ts";
import { REPLACEMENT_MARKER_ID } from "./replacement-marker.ts";
import type { EncodedBatch, WriteBatch } from "./write-batch.ts";

/** These give the initial capacities. The arrays double when they are full. */
const INITIAL_ROWS_MAX = 1024;
const FIELDS_PER_ROW = 8;
const BYTES_PER_ROW = 128;

/** The series and time of a row. */
export interface RowSeriesAndTime {
  readonly measurementId: number;
  readonly seriesId: number;
  readonly seconds: number;
  readonly nanos: number;
}

export class WriteBatchBuilder implements WriteBatch {
  policyId = 0;
  windowHours = 0;
  rows = 0;
  /** The number of field values, including those of the unfinished row. */
  fields = 0;
  measurementIds: Uint32Array;
  seriesIds: Uint32Array;
  seconds: Float64Array;
  nanos: Float64Array;
  fieldStart: Uint32Array;
  fieldIds: Uint16Array;
  fieldTypes: Uint8Array;
  values: Float64Array;
  readonly texts: string[] = [];
  readonly bigs = new Map<number, bigint>();
  encoded: EncodedBatch | undefined;
  /** The capacity of the field arrays. */
  #fieldsMax: number;
  #replacesPoints = false;

  /** A batch for one body is sized by it, because a transaction may keep thousands of them. */
  constructor(bodyBytes = Infinity) {
    const rows = Math.min(INITIAL_ROWS_MAX, 1 + Math.floor(bodyBytes / BYTES_PER_ROW));
    this.measurementIds = new Uint32Array(rows);
    this.seriesIds = new Uint32Array(rows);
    this.seconds = new Float64Array(rows);
    this.nanos = new Float64Array(rows);
    this.fieldStart = new Uint32Array(rows + 1);
    this.#fieldsMax = rows * FIELDS_PER_ROW;
    this.fieldIds = new Uint16Array(this.#fieldsMax);
    this.fieldTypes = new Uint8Array(this.#fieldsMax);
    this.values = new Float64Array(this.#fieldsMax);
  }

  /**
   * Empties the batch and assigns it to a retention policy. With `replacesPoints`, each row gets the
   * replacement marker.
   */
  begin(
    policy: { readonly id: number; readonly windowHours: number },
    replacesPoints = false,
  ): void {
    this.#replacesPoints = replacesPoints;
    this.policyId = policy.id;
    this.windowHours = policy.windowHours;
    this.rows = 0;
    this.fields = 0;
    this.texts.length = 0;
    this.bigs.clear();
    this.encoded = undefined;
  }

  /** Makes room for a total of `rows` rows like those so far, which is faster than doubling. */
  reserve(rows: number): void {
    const fields = Math.ceil((rows * this.fields) / Math.max(1, this.rows));
    if (rows > this.seconds.length) this.#growRows(rows);
    if (fields > this.#fieldsMax) this.#growFields(fields);
  }

  /** Adds a float, a boolean (0 or 1) or a safe integer. */
  addNumber(id: number, type: FieldType, value: number): void {
    const at = this.fields++;
    if (at === this.#fieldsMax) this.#growFields();
    this.fieldIds[at] = id;
    this.fieldTypes[at] = type;
    this.values[at] = value;
  }

  addInteger(id: number, value: bigint, type: FieldType = fieldTypeCodes.integer): void {
    const number = Number(value);
    const isSafe = Number.isSafeInteger(number);
    if (!isSafe) this.bigs.set(this.fields, value);
    this.addNumber(id, type, isSafe ? number : Number.NaN);
  }

  addText(id: number, value: string): void {
    this.addNumber(id, fieldTypeCodes.string, this.texts.length);
    this.texts.push(value);
  }

  /** Completes the row. If a field was added more than once, its last value wins. */
  endRow({ measurementId, seriesId, seconds, nanos }: RowSeriesAndTime): void {
    this.addRow(measurementId, seriesId);
    this.setTime(seconds, nanos);
  }

  /**
   * Completes the row, after which setTime() must be called. Unlike endRow(), this needs no object.
   */
  addRow(measurementId: number, seriesId: number): void {
    const start = this.fieldStart[this.rows] as number;
    if (hasRepeat(this.fieldIds, start, this.fields)) this.#keepLast(start);
    if (this.#replacesPoints) this.addNumber(REPLACEMENT_MARKER_ID, fieldTypeCodes.float, 1);
    const row = this.rows++;
    if (row === this.seconds.length) this.#growRows();
    this.measurementIds[row] = measurementId;
    this.seriesIds[row] = seriesId;
    this.fieldStart[row + 1] = this.fields;
  }

  /** Sets the time of the most recently completed row. */
  setTime(seconds: number, nanos: number): void {
    this.seconds[this.rows - 1] = seconds;
    this.nanos[this.rows - 1] = nanos;
  }

  /** Discards the fields of the unfinished row. */
  dropRow(): void {
    const start = this.fieldStart[this.rows] as number;
    for (let i = start; this.bigs.size > 0 && i < this.fields; i++) this.bigs.delete(i);
    this.fields = start;
  }

  #keepLast(start: number): void {
    const seen = new Set<number>();
    const kept: number[] = [];
    for (let i = this.fields - 1; i >= start; i--) {
      const id = this.fieldIds[i] as number;
      if (!seen.has(id)) kept.push(i);
      seen.add(id);
    }
    let to = start;
    for (const from of kept.toReversed()) {
      this.fieldIds[to] = this.fieldIds[from] as number;
      this.fieldTypes[to] = this.fieldTypes[from] as number;
      this.values[to] = this.values[from] as number;
      const big = this.bigs.get(from);
      this.bigs.delete(to);
      if (big !== undefined) this.bigs.set(to, big);
      to++;
    }
    for (let i = to; i < this.fields; i++) this.bigs.delete(i);
    this.fields = to;
  }

  #growFields(length = this.#fieldsMax * 2): void {
    this.#fieldsMax = length;
    this.fieldIds = copyToLargerArray(this.fieldIds, new Uint16Array(this.#fieldsMax));
    this.fieldTypes = copyToLargerArray(this.fieldTypes, new Uint8Array(this.#fieldsMax));
    this.values = copyToLargerArray(this.values, new Float64Array(this.#fieldsMax));
  }

  #growRows(length = this.seconds.length * 2): void {
    this.measurementIds = copyToLargerArray(this.measurementIds, new Uint32Array(length));
    this.seriesIds = copyToLargerArray(this.seriesIds, new Uint32Array(length));
    this.seconds = copyToLargerArray(this.seconds, new Float64Array(length));
    this.nanos = copyToLargerArray(this.nanos, new Float64Array(length));
    this.fieldStart = copyToLargerArray(this.fieldStart, new Uint32Array(length + 1));
  }
}

export function copyToLargerArray<
  T extends Uint8Array | Uint16Array | Int32Array | Uint32Array | Float64Array,
>(from: T, to: T): T {
  to.set(from);
  return to;
}

/** Returns whether a field id repeats. Ascending ids, the usual case, need only one pass. */
function hasRepeat(ids: Uint16Array, start: number, end: number): boolean {
  let isAscending = true;
  for (let i = start + 1; i < end; i++) {
    if ((ids[i] as number) <= (ids[i - 1] as number)) {
      isAscending = false;
      break;
    }
  }
  if (isAscending) return false;
  if (end - start > 64) return new Set(ids.subarray(start, end)).size < end - start;
  for (let i = start + 1; i < end; i++) {
    for (let j = start; j < i; j++) if (ids[i] === ids[j]) return true;
  }
  return false;
}
