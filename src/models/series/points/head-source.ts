/** Reads the points that a head holds for one series and window, sorted by time. */
import { getOrCreate } from "../../../base/maps.ts";
import type { Column } from "../columns/column.ts";
import { fieldTypeCodes, isNumberType } from "../columns/field-type.ts";
import type { FieldType } from "../columns/field-type.ts";
import type { HeadBuffer, HeadBufferRowRange, HeadBufferTimeWindow } from "./head-buffer.ts";
import type { PointSource } from "./point-source.ts";
import { MutableColumn } from "../columns/mutable-column.ts";
import type { RowSchema } from "../lines/row-schema.ts";
import { sortByTime } from "./sort-by-time.ts";

/** A larger source is read in several batches or parts, each of which asks for its columns. */
const UNCACHED_POINTS_MAX = 8192;

export class HeadBufferPointSource implements PointSource {
  readonly sequence: number;
  readonly count: number;
  readonly hasRepeats: boolean;
  readonly #head: HeadBuffer;
  readonly #rows: Int32Array;
  readonly #offsets: Float64Array;
  /** The shape that all rows share, or undefined if their shapes differ. */
  readonly #shape: RowSchema | undefined;
  #firstValues: Uint32Array | undefined;
  #columns: Map<number, Column | undefined> | undefined;

  private constructor(head: HeadBuffer, rows: Int32Array) {
    this.sequence = head.sequence;
    this.count = rows.length;
    this.#head = head;
    this.#rows = rows;
    this.#offsets = head.offsetsOf(rows);
    this.#shape = head.commonShapeOf(rows);
    let order = orderOf(this.#offsets);
    if (order === "unordered") {
      sortByTime(rows, this.#offsets);
      order = orderOf(this.#offsets);
    }
    this.hasRepeats = order !== "ascending";
  }

  /** Returns a source for the series, or undefined if it has no points in the range. */
  static of(
    head: HeadBuffer,
    window: HeadBufferTimeWindow,
    part: HeadBufferRowRange & { readonly seriesId: number },
  ): HeadBufferPointSource | undefined {
    const rows = head.rowsOf(window, part.seriesId, part);
    return rows.length === 0 ? undefined : new HeadBufferPointSource(head, rows);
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
    if (this.count <= UNCACHED_POINTS_MAX) return this.#readColumn(fieldId);
    return getOrCreate((this.#columns ??= new Map()), fieldId, () => this.#readColumn(fieldId));
  }

  #readColumn(fieldId: number): Column | undefined {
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

function orderOf(offsets: Float64Array): "ascending" | "repeats" | "unordered" {
  let order: "ascending" | "repeats" = "ascending";
  for (let i = 1; i < offsets.length; i++) {
    const step = (offsets[i] as number) - (offsets[i - 1] as number);
    if (step < 0) return "unordered";
    if (step === 0) order = "repeats";
  }
  return order;
}
