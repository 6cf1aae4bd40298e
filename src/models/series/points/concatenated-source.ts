/** Concatenates point sources that do not overlap, which is cheaper than merging them. */
import type { Column } from "../columns/column.ts";
import { isNumberType } from "../columns/field-type.ts";
import { MergedPointSource } from "./merged-source.ts";
import { MutableColumn } from "../columns/mutable-column.ts";
import type { PointSource } from "./point-source.ts";

/** Combines one or more sources into a single source without duplicate times. */
export function combinePointSources(sources: readonly PointSource[]): PointSource {
  const sorted = sources.toSorted((a, b) => a.firstOffset - b.firstOffset);
  const isApart = sorted.every((source, i) => {
    const before = sorted[i - 1];
    const startsAfterPrevious = before === undefined || before.lastOffset < source.firstOffset;
    return startsAfterPrevious && !source.hasRepeats;
  });
  return isApart ? new ConcatenatedPointSource(sorted) : new MergedPointSource(sources);
}

class ConcatenatedPointSource implements PointSource {
  readonly sequence: number;
  readonly count: number;
  readonly hasRepeats = false;
  readonly #sources: readonly PointSource[];
  #offsets: Float64Array | undefined;

  constructor(sources: readonly PointSource[]) {
    this.#sources = sources;
    this.sequence = Math.max(...sources.map(({ sequence }) => sequence));
    this.count = sources.reduce((sum, { count }) => sum + count, 0);
  }

  get firstOffset(): number {
    return (this.#sources[0] as PointSource).firstOffset;
  }

  get lastOffset(): number {
    return (this.#sources.at(-1) as PointSource).lastOffset;
  }

  offsets(): Float64Array {
    return (this.#offsets ??= concatenate(
      this.#sources.map((source) => source.offsets()),
      this.count,
    ));
  }

  fieldIds(): readonly number[] {
    const ids = new Set(this.#sources.flatMap((source) => source.fieldIds()));
    return [...ids].sort((a, b) => a - b);
  }

  column(fieldId: number): Column | undefined {
    const columns = this.#sources.map((source) => source.column(fieldId));
    return this.#numbers(columns) ?? this.#mixed(columns);
  }

  summary(): undefined {
    return undefined;
  }

  /**
   * Concatenates the columns if every point has a number of the same type, or returns undefined.
   */
  #numbers(columns: readonly (Column | undefined)[]): Column | undefined {
    const type = columns[0]?.type;
    if (type === undefined || !isNumberType(type)) return undefined;
    const parts: Float64Array[] = [];
    for (const column of columns) {
      if (column?.type !== type || column.present !== undefined) return undefined;
      if (!(column.values instanceof Float64Array)) return undefined;
      parts.push(column.values);
    }
    return { type, values: concatenate(parts, this.count), present: undefined };
  }

  #mixed(columns: readonly (Column | undefined)[]): Column | undefined {
    const type = this.#newestType(columns);
    if (type === undefined) return undefined;
    const mixed = new MutableColumn(type, this.count);
    let at = 0;
    for (const [i, { count }] of this.#sources.entries()) {
      const column = columns[i];
      if (column?.type === type) {
        for (let row = 0; row < count; row++) {
          if (column.present?.[row] !== 0) mixed.copy(at + row, column, row);
        }
      }
      at += count;
    }
    return mixed.finish();
  }

  /** Returns the field's type in the source with the highest sequence number. */
  #newestType(columns: readonly (Column | undefined)[]): Column["type"] | undefined {
    let newest = -1;
    let type: Column["type"] | undefined;
    for (const [i, { sequence }] of this.#sources.entries()) {
      const column = columns[i];
      if (column === undefined || sequence <= newest) continue;
      newest = sequence;
      type = column.type;
    }
    return type;
  }
}

function concatenate(parts: readonly Float64Array[], count: number): Float64Array {
  const all = new Float64Array(count);
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}
