/**
 * A head holds in memory the points, of all policies, that are in chunks but not yet in blocks. One
 * head accepts writes. When it grows large, it is frozen and a new head takes over.
 *
 *   active ── freeze ──▶ frozen ── sealed into blocks ──▶ discarded, and its chunks deleted
 *
 * Rows are stored in arrival order, in segments of typed arrays. Each row has a time offset, a
 * shape, the index of its first value, and a link to the previous row of the same series and
 * window. A series is read by following these links from its newest row, which the window's table
 * holds.
 *
 *   windows   policy, start ─▶ series id ─▶ newest row
 *   rows      offset | shape | first value | previous row
 *   values    the values of each row in turn; strings and unsafe integers are stored out of line
 *
 * Rows are added when they are written, but become visible only when they are durable: a reader
 * never goes past `durableRows`. Rows can be rolled back until then, and never change afterwards.
 * Rows with the same series and time are not merged here. The later one wins when they are read.
 */
import { assert, must } from "../../../base/assert.ts";
import type { Steps } from "../../../base/steps.ts";
import { fieldTypeCodes } from "../columns/field-type.ts";
import { windowOffsetFromSeconds, windowStartHourFromSeconds } from "../catalog/series-time.ts";
import { NO_ROW, NewestRowBySeries } from "../index/newest-row-by-series.ts";
import type { RowSchema } from "../lines/row-schema.ts";
import { RowSchemaInterner } from "../lines/row-schema.ts";
import type { WriteBatch } from "../lines/write-batch.ts";

const ROW_BITS = 13;
const ROW_MASK = (1 << ROW_BITS) - 1;
const VALUE_BITS = 16;
const VALUE_MASK = (1 << VALUE_BITS) - 1;
/** The estimated memory overhead of a string, excluding its characters. */
const TEXT_BYTES = 24;
const BIG_BYTES = 64;
/** One series can fill a head, so loops over its rows pause after this many. */
export const HEAD_ROWS_PER_STEP = 32_768;

class RowSegment {
  readonly offsets = new Float64Array(1 << ROW_BITS);
  readonly shapes = new Uint32Array(1 << ROW_BITS);
  readonly values = new Uint32Array(1 << ROW_BITS);
  readonly before = new Int32Array(1 << ROW_BITS);
}

const ROW_SEGMENT_BYTES = 20 << ROW_BITS;
const VALUE_SEGMENT_BYTES = 8 << VALUE_BITS;

/** The series of one policy in one window. */
export interface HeadBufferTimeWindow {
  readonly policyId: number;
  readonly startHour: number;
  readonly series: NewestRowBySeries;
  /** The time offset of the latest point. */
  readonly latest: number;
  /** The most by which any row's time lags behind that of an earlier row, in nanoseconds. */
  readonly lateness: number;
}

interface MutableWindow extends HeadBufferTimeWindow {
  latest: number;
  lateness: number;
  /** The size with which `series` is included in the size of the head. */
  countedBytes: number;
}

/** Selects the rows before row `end` whose offsets are between `from` and `to`, inclusive. */
export interface HeadBufferRowRange {
  readonly end: number;
  readonly from?: number | undefined;
  readonly to?: number | undefined;
}

interface SearchedTimes {
  readonly from: number;
  readonly to: number;
  /** The search ends at a row before this offset, because all rows written earlier precede `from`. */
  readonly past: number;
}

export interface HeadBufferUndoState {
  readonly values: number;
  readonly texts: number;
  readonly textBytes: number;
  readonly windows: number;
}

export class HeadBuffer {
  /**
   * A number that increases with each head. For points with equal times, the higher number wins.
   */
  readonly sequence: number;
  readonly #shapes = new RowSchemaInterner();
  readonly #rows: RowSegment[] = [];
  readonly #values: Float64Array[] = [];
  readonly #texts: string[] = [];
  readonly #bigs = new Map<number, bigint>();
  readonly #windows = new Map<string, MutableWindow>();
  #textBytes = 0;
  /** A running total, because each write asks for the size, and each database has its own windows. */
  #windowBytes = 0;
  #rowCount = 0;
  #valueCount = 0;
  /** The number of rows that are durable, and thus visible to readers. */
  durableRows = 0;

  constructor(sequence: number) {
    this.sequence = sequence;
  }

  get rowCount(): number {
    return this.#rowCount;
  }

  /** The estimated memory usage. */
  get bytes(): number {
    let bytes = this.#textBytes + this.#bigs.size * BIG_BYTES + this.#windowBytes;
    bytes += this.#rows.length * ROW_SEGMENT_BYTES;
    return bytes + this.#values.length * VALUE_SEGMENT_BYTES;
  }

  windows(): Iterable<HeadBufferTimeWindow> {
    return this.#windows.values();
  }

  window(policyId: number, startHour: number): HeadBufferTimeWindow | undefined {
    return this.#windows.get(windowKey(policyId, startHour));
  }

  /** Adds the rows of a batch and returns their shapes, unless the batch is already encoded. */
  append(batch: WriteBatch): readonly RowSchema[] {
    const { rows, seconds, nanos, seriesIds, windowHours } = batch;
    const shapes: RowSchema[] = [];
    const known = batch.encoded?.shapes;
    let shape: RowSchema | undefined;
    let window: MutableWindow | undefined;
    let startHour = Number.NaN;
    for (let row = 0; row < rows; row++) {
      const second = seconds[row] as number;
      const start = windowStartHourFromSeconds(second, windowHours);
      if (start !== startHour || window === undefined) {
        if (window !== undefined) this.#countBytes(window);
        window = this.#window(batch.policyId, start);
        startHour = start;
      }
      if (shape === undefined || known === undefined || known[row] !== known[row - 1])
        shape = this.#shapes.of(batch, row);
      if (known === undefined) shapes.push(shape);
      const number = this.#rowCount++;
      const segment = this.#segmentFor(number);
      const at = number & ROW_MASK;
      const offset = windowOffsetFromSeconds(start, second, nanos[row] as number);
      segment.offsets[at] = offset;
      const late = window.latest - offset;
      if (late < 0) window.latest = offset;
      else if (late > window.lateness) window.lateness = late;
      segment.shapes[at] = shape.number;
      segment.values[at] = this.#addValues(batch, row, shape);
      segment.before[at] = window.series.exchange(seriesIds[row] as number, number);
    }
    if (window !== undefined) this.#countBytes(window);
    return shapes;
  }

  /** Captures the current state so that undoAppend() can restore it. */
  mark(): HeadBufferUndoState {
    return {
      values: this.#valueCount,
      texts: this.#texts.length,
      textBytes: this.#textBytes,
      windows: this.#windows.size,
    };
  }

  /** Undoes the most recent append() of `batch`. `mark` must have been taken just before it. */
  undoAppend(batch: WriteBatch, mark: HeadBufferUndoState): void {
    assert(this.#rowCount - batch.rows >= this.durableRows, "Durable points must not be undone");
    this.#valueCount = mark.values;
    this.#texts.length = mark.texts;
    this.#textBytes = mark.textBytes;
    for (let row = batch.rows - 1; row >= 0; row--) {
      const number = --this.#rowCount;
      const start = windowStartHourFromSeconds(batch.seconds[row] as number, batch.windowHours);
      const before = (this.#rows[number >>> ROW_BITS] as RowSegment).before[number & ROW_MASK];
      const window = this.#window(batch.policyId, start);
      window.series.exchange(batch.seriesIds[row] as number, before as number);
    }
    if (this.#windows.size === mark.windows) return;
    for (const key of [...this.#windows.keys()].slice(mark.windows)) this.#deleteWindow(key);
  }

  /** Removes the rows that are not durable. Their values keep their memory until the head is sealed. */
  dropUndurableRows(): void {
    const end = this.durableRows;
    if (this.#rowCount === end) return;
    for (const [key, { series }] of this.#windows) {
      const hasRows = series.replaceRows((row) => this.#newestBefore(row, end));
      if (!hasRows) this.#deleteWindow(key);
    }
    this.#rowCount = end;
  }

  offsetOf(row: number): number {
    return (this.#rows[row >>> ROW_BITS] as RowSegment).offsets[row & ROW_MASK] as number;
  }

  /**
   * Stores the offsets of one step's rows, beginning at index `start` of both arrays. Returns
   * whether each is greater than the one before it.
   */
  copyOffsets(rows: Int32Array, offsets: Float64Array, start: number): boolean {
    const end = Math.min(rows.length, start + HEAD_ROWS_PER_STEP);
    let isAscending = true;
    for (let i = start; i < end; i++) {
      const offset = this.offsetOf(rows[i] as number);
      if (i > 0 && offset <= (offsets[i - 1] as number)) isAscending = false;
      offsets[i] = offset;
    }
    return isAscending;
  }

  /** Returns the shape that the rows share, or undefined if their shapes differ. */
  commonShapeOf(rows: Int32Array): RowSchema | undefined {
    let common = -1;
    for (let i = 0; i < rows.length; i++) {
      const row = rows[i] as number;
      const segment = this.#rows[row >>> ROW_BITS] as RowSegment;
      const shape = segment.shapes[row & ROW_MASK] as number;
      if (common === -1) common = shape;
      else if (shape !== common) return undefined;
    }
    return this.#shapes.all[common];
  }

  /** Returns the index of each row's first value. */
  firstValuesOf(rows: Int32Array): Uint32Array {
    const firsts = new Uint32Array(rows.length);
    for (let i = 0; i < rows.length; i++) firsts[i] = this.valueOf(rows[i] as number, 0);
    return firsts;
  }

  /**
   * Returns the number at position `fieldIndex` of each row, or undefined if any is an unsafe
   * integer.
   */
  valuesOf(firsts: Uint32Array, fieldIndex: number): Float64Array | undefined {
    const values = new Float64Array(firsts.length);
    const segments = this.#values;
    for (let i = 0; i < firsts.length; i++) {
      const number = (firsts[i] as number) + fieldIndex;
      const value = (segments[number >>> VALUE_BITS] as Float64Array)[number & VALUE_MASK];
      if (value !== value) return undefined;
      values[i] = value as number;
    }
    return values;
  }

  shapeOf(row: number): RowSchema {
    const { shapes } = this.#rows[row >>> ROW_BITS] as RowSegment;
    return this.#shapes.all[shapes[row & ROW_MASK] as number] as RowSchema;
  }

  /** Returns the index of a row's value at position `fieldIndex`, for value(), text() and big(). */
  valueOf(row: number, fieldIndex: number): number {
    const { values } = this.#rows[row >>> ROW_BITS] as RowSegment;
    return (values[row & ROW_MASK] as number) + fieldIndex;
  }

  value(number: number): number {
    return (this.#values[number >>> VALUE_BITS] as Float64Array)[number & VALUE_MASK] as number;
  }

  text(number: number): string {
    return this.#texts[this.value(number)] as string;
  }

  big(number: number): bigint {
    return must(this.#bigs.get(number), "An unsafe integer must be stored separately");
  }

  /**
   * Returns the rows of a series in arrival order. If one step does not find all of them, it returns
   * the remaining steps instead.
   */
  rowsOf(
    window: HeadBufferTimeWindow,
    seriesId: number,
    range: HeadBufferRowRange,
  ): Int32Array | Steps<Int32Array> {
    const { end, from = 0, to = Number.POSITIVE_INFINITY } = range;
    const times = { from, to, past: from - window.lateness };
    const found: number[] = [];
    const newest = this.#newestBefore(window.series.get(seriesId), end);
    const next = this.#collectRows(newest, times, found);
    found.reverse();
    const rows = new Int32Array(found);
    return next === NO_ROW ? rows : this.#addEarlierRows(next, times, rows);
  }

  *#addEarlierRows(next: number, times: SearchedTimes, later: Int32Array): Steps<Int32Array> {
    const parts = [later];
    for (let row = next; row !== NO_ROW;) {
      yield;
      const found: number[] = [];
      row = this.#collectRows(row, times, found);
      found.reverse();
      parts.unshift(new Int32Array(found));
    }
    return joinRows(parts);
  }

  /** Follows the links from `newest` for one step. Returns the row to continue with, or NO_ROW. */
  #collectRows(newest: number, { from, to, past }: SearchedTimes, into: number[]): number {
    // Follow the links between rows only once: the rows of a series are far apart, so each step is
    // a cache miss.
    let row = newest;
    for (let left = HEAD_ROWS_PER_STEP; row !== NO_ROW && left > 0; left--) {
      const offset = this.offsetOf(row);
      if (offset < past) return NO_ROW;
      if (offset >= from && offset <= to) into.push(row);
      row = this.#previousRow(row);
    }
    return row;
  }

  /** Returns the series' row if it has exactly one before row `end`, and NO_ROW otherwise. */
  onlyRowOf(window: HeadBufferTimeWindow, seriesId: number, end: number): number {
    const row = this.#newestBefore(window.series.get(seriesId), end);
    return row !== NO_ROW && this.#previousRow(row) === NO_ROW ? row : NO_ROW;
  }

  /**
   * Returns the time offset of the series' last row before row `end`, or undefined if it has none.
   */
  newestOffset(window: HeadBufferTimeWindow, seriesId: number, end: number): number | undefined {
    const row = this.#newestBefore(window.series.get(seriesId), end);
    return row === NO_ROW ? undefined : this.offsetOf(row);
  }

  #newestBefore(newest: number, end: number): number {
    let row = newest;
    while (row >= end) row = this.#previousRow(row);
    return row;
  }

  #previousRow(row: number): number {
    return (this.#rows[row >>> ROW_BITS] as RowSegment).before[row & ROW_MASK] as number;
  }

  #window(policyId: number, startHour: number): MutableWindow {
    const key = windowKey(policyId, startHour);
    let window = this.#windows.get(key);
    if (window === undefined) {
      const series = new NewestRowBySeries();
      window = { policyId, startHour, series, latest: -1, lateness: 0, countedBytes: 0 };
      this.#windows.set(key, window);
    }
    return window;
  }

  #countBytes(window: MutableWindow): void {
    const { bytes } = window.series;
    this.#windowBytes += bytes - window.countedBytes;
    window.countedBytes = bytes;
  }

  #deleteWindow(key: string): void {
    this.#windowBytes -= must(this.#windows.get(key)).countedBytes;
    this.#windows.delete(key);
  }

  #segmentFor(row: number): RowSegment {
    const known = this.#rows[row >>> ROW_BITS];
    if (known !== undefined) return known;
    const segment = new RowSegment();
    this.#rows.push(segment);
    return segment;
  }

  /** Stores a row's values, all in the same segment, and returns the index of the first. */
  #addValues(batch: WriteBatch, row: number, shape: RowSchema): number {
    const { size } = shape;
    const start = batch.fieldStart[row] as number;
    let first = this.#valueCount;
    if ((first & VALUE_MASK) + size > VALUE_MASK + 1) first = (first | VALUE_MASK) + 1;
    this.#valueCount = first + size;
    let segment = this.#values[first >>> VALUE_BITS];
    if (segment === undefined) {
      segment = new Float64Array(1 << VALUE_BITS);
      this.#values.push(segment);
    }
    const at = first & VALUE_MASK;
    const { values } = batch;
    for (let i = 0; i < size; i++) segment[at + i] = values[start + i] as number;
    if (!shape.isPlain) this.#addOutOfLine(batch, start, { shape, segment, first });
    return first;
  }

  /** Stores a row's strings and unsafe integers out of line. */
  #addOutOfLine(
    batch: WriteBatch,
    start: number,
    row: { readonly shape: RowSchema; readonly segment: Float64Array; readonly first: number },
  ): void {
    const { shape, segment, first } = row;
    const at = first & VALUE_MASK;
    for (let i = 0; i < shape.size; i++) {
      const value = segment[at + i] as number;
      if (shape.types[i] === fieldTypeCodes.string) {
        const text = batch.texts[value] as string;
        segment[at + i] = this.#texts.push(text) - 1;
        this.#textBytes += text.length + TEXT_BYTES;
      } else if (value !== value) this.#bigs.set(first + i, must(batch.bigs.get(start + i)));
    }
  }
}

function joinRows(parts: readonly Int32Array[]): Int32Array {
  const rows = new Int32Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    rows.set(part, at);
    at += part.length;
  }
  return rows;
}

function windowKey(policyId: number, startHour: number): string {
  return `${policyId}/${startHour}`;
}
