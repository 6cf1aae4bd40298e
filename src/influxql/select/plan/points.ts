/**
 * The query's view of a batch from one stream (a series, or a row group of a subquery). Values are
 * addressed by *slot* (see plan.ts) instead of by field id, and are cast to the slot's type. They
 * include tags, and the points are already filtered by the condition.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { Column } from "../../../models/series/columns/column.ts";
import { fieldTypeCodes } from "../../../models/series/columns/field-type.ts";
import type { ColumnSummary, PointBatch } from "../../../models/series/columns/series-scan.ts";
import { windowOffsetToEpochNs } from "../../../models/series/catalog/series-time.ts";
import { toNumberIfSafe } from "../../functions/int64.ts";
import type { FieldValue } from "../../functions/point-stream-transform.ts";
import type { CellValue } from "../../result.ts";
import type { Tags } from "../../select-data-source.ts";
import type { MixedTypeColumn } from "./cast-column.ts";
import { castColumn, mergeMixedTypeColumns, mergeMixedTypeSummaries } from "./cast-column.ts";
import type { InputColumn } from "./plan.ts";

/**
 * Says where each value that a query reads is found in one source: in a column of its batches, or
 * in a tag. A *slot* is the value's index among the query's input columns.
 */
export interface InputColumnBinding {
  readonly slots: readonly InputColumn[];
  /**
   * For each input column of the query, its index among a batch's columns, or -1 if it is not
   * there.
   */
  readonly places: readonly number[];
  /** The tag name of each input column that reads a tag, by the column's index. */
  readonly tagSlots: ReadonlyMap<number, string>;
  /**
   * Whether the points are rows of a subquery, which are kept even if no input column has a value.
   */
  readonly isRows: boolean;
  /**
   * The indexes of the input columns whose cast omits or changes values, which makes column
   * summaries unusable.
   */
  readonly castSlots?: ReadonlySet<number>;
  /**
   * The input columns whose field is stored with several types, by index. `places` refers to the
   * first of those types.
   */
  readonly mixedSlots?: ReadonlyMap<number, MixedTypeColumn>;
}

const absent = Symbol("absent");

/** The source of an input column's values: a column, or a constant for all points. */
interface SlotReader {
  readonly column: Column | undefined;
  readonly constant: CellValue;
}

/**
 * A batch of points that is accessed by `slot`, the index of one of the query's input columns. Each
 * column is looked up and cast only once.
 */
export class QueryPointBatch {
  readonly startHour: number;
  readonly count: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly tags: Tags;
  readonly binding: InputColumnBinding;
  readonly #batch: PointBatch;
  readonly #columns: (Column | typeof absent | undefined)[] = [];
  readonly #readers: (SlotReader | undefined)[] = [];
  #offsets: Float64Array | undefined;
  #isTextCounted = false;

  constructor(batch: PointBatch, binding: InputColumnBinding, tags: Tags) {
    this.startHour = batch.startHour;
    this.count = batch.count;
    this.firstOffset = batch.firstOffset;
    this.lastOffset = batch.lastOffset;
    this.tags = tags;
    this.#batch = batch;
    this.binding = binding;
  }

  get offsets(): Float64Array {
    return (this.#offsets ??= this.#batch.offsets());
  }

  get isRows(): boolean {
    return this.binding.isRows;
  }

  /**
   * Returns the size of the batch's encoded strings at the first call, and 0 afterwards, because
   * reading one row decodes its columns for all rows.
   */
  takeTextBytes(): number {
    if (this.#isTextCounted) return 0;
    this.#isTextCounted = true;
    return this.#batch.textBytes?.() ?? 0;
  }

  /**
   * Returns the values of the field in input column `slot`, or undefined if no point has the field.
   */
  column(slot: number): Column | undefined {
    const known = this.#columns[slot];
    if (known !== undefined) return known === absent ? undefined : known;
    const mixed = this.binding.mixedSlots?.get(slot);
    const column =
      mixed === undefined ? this.#cast(slot) : mergeMixedTypeColumns(this.#batch, mixed);
    this.#columns[slot] = column ?? absent;
    return column;
  }

  #cast(slot: number): Column | undefined {
    const columnIndex = this.binding.places[slot] ?? -1;
    const own = columnIndex === -1 ? undefined : this.#batch.column(columnIndex);
    return own && castColumn(own, this.binding.slots[slot]?.type ?? "unknown");
  }

  /**
   * Returns the summary of input column `slot` if one is stored and remains valid after the cast.
   */
  summary(slot: number): ColumnSummary | "absent" | undefined {
    const columnIndex = this.binding.places[slot] ?? -1;
    if (columnIndex === -1) return "absent";
    const mixed = this.binding.mixedSlots?.get(slot);
    if (mixed !== undefined) return mergeMixedTypeSummaries(this.#batch, mixed);
    const summary = this.#batch.summary(columnIndex);
    return this.binding.castSlots?.has(slot) === true && summary !== "absent" ? undefined : summary;
  }

  /**
   * Returns a point's value for the field or tag in input column `slot`, or null if it has none.
   */
  value(slot: number, row: number): CellValue {
    const { column, constant } = this.#readers[slot] ?? this.#makeReader(slot);
    if (column === undefined) return constant;
    if (column.present !== undefined && column.present[row] !== 1) return null;
    return columnValueAt(column, row);
  }

  #makeReader(slot: number): SlotReader {
    const tag = this.binding.tagSlots.get(slot);
    const reader =
      tag === undefined
        ? { column: this.column(slot), constant: null }
        : {
            column: undefined,
            constant: findTagValue(this.tags, tag) ?? (this.isRows ? "" : null),
          };
    this.#readers[slot] = reader;
    return reader;
  }

  time(row: number): bigint {
    return windowOffsetToEpochNs(this.startHour, this.offsets[row] ?? 0);
  }
}

/** Returns the value of a tag, or undefined if the tag is missing or empty. */
export function findTagValue(tags: Tags, key: string): string | undefined {
  for (const tag of tags) if (tag[0] === key) return tag[1] === "" ? undefined : tag[1];
  return undefined;
}

export function hasValueAt(column: Column, row: number): boolean {
  return column.present === undefined || column.present[row] === 1;
}

/** Returns the value in a row of a column. The value must be present. */
export function columnValueAt(column: Column, row: number): FieldValue {
  const value = column.values[row] ?? 0;
  if (typeof value === "number" && column.type !== fieldTypeCodes.boolean) return value;
  if (column.type === fieldTypeCodes.boolean) return value === 1;
  return typeof value === "bigint" ? toNumberIfSafe(value) : value;
}

/** A batch that contains only the given rows of another batch. `rows` must be ascending. */
export class RowSubsetBatch implements PointBatch {
  readonly startHour: number;
  readonly count: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly #batch: PointBatch;
  readonly #rows: Uint32Array;
  readonly #offsets: Float64Array;

  constructor(batch: PointBatch, rows: Uint32Array) {
    const offsets = batch.offsets();
    this.startHour = batch.startHour;
    this.count = rows.length;
    this.#batch = batch;
    this.#rows = rows;
    this.#offsets = pickFloats(offsets, rows);
    this.firstOffset = this.#offsets[0] ?? 0;
    this.lastOffset = this.#offsets[rows.length - 1] ?? 0;
  }

  offsets(): Float64Array {
    return this.#offsets;
  }

  column(field: number): Column | undefined {
    const column = this.#batch.column(field);
    return column === undefined ? undefined : pickColumnRows(column, this.#rows);
  }

  textBytes(): number {
    return this.#batch.textBytes?.() ?? 0;
  }

  summary(): undefined {
    return undefined;
  }
}

export function pickColumnRows(column: Column, rows: Uint32Array): Column {
  const { present } = column;
  const kept =
    present === undefined ? undefined : Uint8Array.from(rows, (row) => present[row] ?? 0);
  switch (column.type) {
    case fieldTypeCodes.float:
      return { type: column.type, values: pickFloats(column.values, rows), present: kept };
    case fieldTypeCodes.integer: {
      const { values } = column;
      const picked =
        values instanceof Float64Array
          ? pickFloats(values, rows)
          : BigInt64Array.from(rows, (row) => values[row] ?? 0n);
      return { type: column.type, values: picked, present: kept };
    }
    case fieldTypeCodes.unsigned: {
      const { values } = column;
      const picked =
        values instanceof Float64Array
          ? pickFloats(values, rows)
          : BigUint64Array.from(rows, (row) => values[row] ?? 0n);
      return { type: column.type, values: picked, present: kept };
    }
    case fieldTypeCodes.string:
      return {
        ...column,
        values: Array.from(rows, (row) => column.values[row] ?? ""),
        present: kept,
      };
    case fieldTypeCodes.boolean:
      return {
        ...column,
        values: Uint8Array.from(rows, (row) => column.values[row] ?? 0),
        present: kept,
      };
  }
}

function pickFloats(values: Float64Array, rows: Uint32Array): Float64Array {
  const picked = new Float64Array(rows.length);
  for (let i = 0; i < rows.length; i++) picked[i] = values[rows[i] ?? 0] ?? 0;
  return picked;
}

const copyBindings = new WeakMap<InputColumnBinding, InputColumnBinding>();

/**
 * Adapts a binding to batches of copied points, whose columns are already in the order of the
 * query's input columns.
 */
export function bindingForCopiedPoints(binding: InputColumnBinding): InputColumnBinding {
  return getOrCreate(copyBindings, binding, () => {
    const { slots, places, tagSlots, isRows } = binding;
    const own = places.map((columnIndex, slot) => (columnIndex === -1 ? -1 : slot));
    return { slots, places: own, tagSlots, isRows };
  });
}
