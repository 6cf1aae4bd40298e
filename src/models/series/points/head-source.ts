/**
 * Reads the points that a head holds for one series and window, sorted by time. A series can fill a
 * head, so it is read in steps, and divided into small sources that have no time in common.
 */
import type { Steps } from "../../../base/steps.ts";
import type { Column } from "../columns/column.ts";
import { fieldTypeCodes, isNumberType } from "../columns/field-type.ts";
import type { FieldType } from "../columns/field-type.ts";
import { HEAD_ROWS_PER_STEP } from "./head-buffer.ts";
import type { HeadBuffer, HeadBufferRowRange, HeadBufferTimeWindow } from "./head-buffer.ts";
import type { PointSource } from "./point-source.ts";
import { MutableColumn } from "../columns/mutable-column.ts";
import type { RowSchema } from "../lines/row-schema.ts";
import { sortByTime, sortByTimeAtOnce } from "./sort-by-time.ts";

/** A source ends when it reaches either limit, but never between rows with the same time. */
export interface HeadSourceLimits {
  readonly times: number;
  readonly rows: number;
}

/** A query reads all its columns of a source in one step. */
const queryLimits: HeadSourceLimits = { times: 4096, rows: 4096 };
/** Fewer rows are merged quickly, even if all have the same time. */
const OVERWRITTEN_ROWS_KEPT_MAX = 1024;

type HeadSeriesRange = HeadBufferRowRange & {
  readonly seriesId: number;
  readonly limits?: HeadSourceLimits;
};

/** Returns the sources of a series in time order, or none if it has no points in the range. */
export function* readHeadSources(
  head: HeadBuffer,
  window: HeadBufferTimeWindow,
  part: HeadSeriesRange,
): Steps<HeadBufferPointSource[]> {
  const read = headSourcesOrSteps(head, window, part);
  return Array.isArray(read) ? read : yield* read;
}

/**
 * Works like readHeadSources(), but returns the source of a small series at once. A query can read
 * very many small series, and generators for each of them would slow it down by over a tenth.
 */
export function headSourcesOrSteps(
  head: HeadBuffer,
  window: HeadBufferTimeWindow,
  part: HeadSeriesRange,
): HeadBufferPointSource[] | Steps<HeadBufferPointSource[]> {
  const { seriesId, limits = queryLimits } = part;
  const rows = head.rowsOf(window, seriesId, part);
  const rowsMax = Math.min(OVERWRITTEN_ROWS_KEPT_MAX, limits.times, limits.rows);
  if (!(rows instanceof Int32Array) || rows.length > rowsMax) return divideRows(head, rows, limits);
  if (rows.length === 0) return [];
  const offsets = new Float64Array(rows.length);
  let times = rows.length;
  if (!head.copyOffsets(rows, offsets, 0)) {
    sortByTimeAtOnce(rows, offsets);
    ({ times } = endOfSource(offsets, 0, limits));
  }
  return [new HeadBufferPointSource(head, { rows, offsets, times })];
}

function* divideRows(
  head: HeadBuffer,
  found: Int32Array | Steps<Int32Array>,
  limits: HeadSourceLimits,
): Steps<HeadBufferPointSource[]> {
  const rows = found instanceof Int32Array ? found : yield* found;
  const offsets = new Float64Array(rows.length);
  let isAscending = true;
  for (let at = 0; at < rows.length; at += HEAD_ROWS_PER_STEP) {
    if (at > 0) yield;
    if (!head.copyOffsets(rows, offsets, at)) isAscending = false;
  }
  let start = 0;
  if (!isAscending) {
    yield* sortByTime(rows, offsets);
    if (rows.length > OVERWRITTEN_ROWS_KEPT_MAX)
      start = yield* dropOverwrittenRows(head, rows, offsets);
  }
  const sources: HeadBufferPointSource[] = [];
  for (let stepEnd = start + HEAD_ROWS_PER_STEP; start < rows.length;) {
    const { end, times } = endOfSource(offsets, start, limits);
    const isAll = end - start === rows.length;
    const own = isAll
      ? { rows, offsets, times }
      : { rows: rows.subarray(start, end), offsets: offsets.subarray(start, end), times };
    sources.push(new HeadBufferPointSource(head, own));
    start = end;
    if (start < stepEnd) continue;
    stepEnd = start + HEAD_ROWS_PER_STEP;
    yield;
  }
  return sources;
}

/**
 * Removes the sorted rows whose fields all occur in later rows with the same time, so that a time
 * keeps at most one row for each field. The replacement marker counts as a field, so its last row
 * stays. The remaining rows move to the end of both arrays, and the index of the first is returned.
 */
function* dropOverwrittenRows(
  head: HeadBuffer,
  rows: Int32Array,
  offsets: Float64Array,
): Steps<number> {
  /** For each field and type, the time at which the loop has last seen it. */
  const seenAt = new Map<number, number>();
  let first = rows.length;
  let later: RowSchema | undefined;
  for (let at = rows.length - 1, work = 0; at >= 0; at--) {
    const row = rows[at] as number;
    const offset = offsets[at] as number;
    const hasLater = first < rows.length && offsets[first] === offset;
    let isNeeded = true;
    if (hasLater || (at > 0 && offsets[at - 1] === offset)) {
      const shape = head.shapeOf(row);
      isNeeded = !(hasLater && shape === later) && addFields(seenAt, shape, offset);
      later = shape;
      work += shape.size;
    }
    if (isNeeded) {
      rows[--first] = row;
      offsets[first] = offset;
    }
    if (++work < HEAD_ROWS_PER_STEP) continue;
    work = 0;
    yield;
  }
  return first;
}

/** Records the fields of a row, and returns whether any of them is new at its time. */
function addFields(seenAt: Map<number, number>, shape: RowSchema, offset: number): boolean {
  let hasNew = false;
  for (let i = 0; i < shape.size; i++) {
    const field = ((shape.fieldIds[i] as number) << 3) | shape.typeAt(i);
    if (seenAt.get(field) === offset) continue;
    seenAt.set(field, offset);
    hasNew = true;
  }
  return hasNew;
}

function endOfSource(
  offsets: Float64Array,
  start: number,
  limits: HeadSourceLimits,
): { readonly end: number; readonly times: number } {
  let times = 1;
  let end = start + 1;
  for (; end < offsets.length; end++) {
    if (offsets[end] === offsets[end - 1]) continue;
    if (times >= limits.times || end - start >= limits.rows) break;
    times++;
  }
  return { end, times };
}

export class HeadBufferPointSource implements PointSource {
  readonly sequence: number;
  readonly count: number;
  /** The number of distinct times. */
  readonly timeCount: number;
  readonly hasRepeats: boolean;
  readonly #head: HeadBuffer;
  readonly #rows: Int32Array;
  readonly #offsets: Float64Array;
  /** The shape that all rows share, or undefined if their shapes differ. */
  readonly #shape: RowSchema | undefined;
  #firstValues: Uint32Array | undefined;

  constructor(
    head: HeadBuffer,
    sorted: { readonly rows: Int32Array; readonly offsets: Float64Array; readonly times: number },
  ) {
    const { rows, offsets, times } = sorted;
    this.sequence = head.sequence;
    this.count = rows.length;
    this.timeCount = times;
    this.hasRepeats = times < rows.length;
    this.#head = head;
    this.#rows = rows;
    this.#offsets = offsets;
    this.#shape = head.commonShapeOf(rows);
  }

  get firstOffset(): number {
    return this.#offsets[0] as number;
  }

  get lastOffset(): number {
    return this.#offsets[this.count - 1] as number;
  }

  offsets(): Float64Array {
    return this.#offsets;
  }

  fieldIds(): readonly number[] {
    if (this.#shape !== undefined) return this.#shape.sortedIds;
    const ids = new Set<number>();
    let last: RowSchema | undefined;
    for (const row of this.#rows) {
      const shape = this.#head.shapeOf(row);
      if (shape !== last) for (const id of shape.fieldIds) ids.add(id);
      last = shape;
    }
    return [...ids].sort((a, b) => a - b);
  }

  column(fieldId: number): Column | undefined {
    const head = this.#head;
    const shape = this.#shape;
    if (shape !== undefined) {
      const fieldIndex = shape.indexOfField(fieldId);
      if (fieldIndex < 0) return undefined;
      const column = this.#plainColumn(fieldIndex, shape.typeAt(fieldIndex));
      if (column !== undefined) return column;
    }
    const type = this.#typeOf(fieldId);
    if (type === undefined) return undefined;
    const column = new MutableColumn(type, this.count);
    let last: RowSchema | undefined;
    let fieldIndex = -1;
    for (let i = 0; i < this.count; i++) {
      const row = this.#rows[i] as number;
      const rowSchema = head.shapeOf(row);
      if (rowSchema !== last) {
        fieldIndex = rowSchema.indexOfField(fieldId);
        if (fieldIndex >= 0 && rowSchema.types[fieldIndex] !== type) fieldIndex = -1;
        last = rowSchema;
      }
      if (fieldIndex >= 0) putValue(column, i, { head, number: head.valueOf(row, fieldIndex) });
    }
    return column.finish();
  }

  /**
   * The fast path for a numeric field that all points have. Returns undefined for unsafe integers.
   */
  #plainColumn(fieldIndex: number, type: FieldType): Column | undefined {
    if (!isNumberType(type)) return undefined;
    this.#firstValues ??= this.#head.firstValuesOf(this.#rows);
    const values = this.#head.valuesOf(this.#firstValues, fieldIndex);
    return values === undefined ? undefined : { type, values, present: undefined };
  }

  summary(): undefined {
    return undefined;
  }

  /** Returns the field's type in the newest row that has the field. */
  #typeOf(fieldId: number): FieldType | undefined {
    let newest = -1;
    let type: FieldType | undefined;
    let last: RowSchema | undefined;
    let fieldIndex = -1;
    for (const row of this.#rows) {
      const shape = this.#head.shapeOf(row);
      if (shape !== last) fieldIndex = shape.indexOfField(fieldId);
      last = shape;
      if (fieldIndex < 0 || row < newest) continue;
      newest = row;
      type = shape.typeAt(fieldIndex);
    }
    return type;
  }
}

function putValue(
  column: MutableColumn,
  at: number,
  from: { readonly head: HeadBuffer; readonly number: number },
): void {
  const { head, number } = from;
  if (column.type === fieldTypeCodes.string) return column.setText(at, head.text(number));
  const value = head.value(number);
  if (value === value) column.setNumber(at, value);
  else column.setBig(at, head.big(number));
}
