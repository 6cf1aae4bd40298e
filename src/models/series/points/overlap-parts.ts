/**
 * Divides overlapping sources by time, so that they can be merged part by part. One late block can
 * overlap all others of its series, and merging them at once would hold the thread, or exceed the
 * size of an operation.
 */
import type { Column } from "../columns/column.ts";
import { sliceColumn } from "../columns/column.ts";
import { lowerBound } from "./bounds.ts";
import type { PointSource } from "./point-source.ts";

/** A part ends at the start of the next source, once the sources that begin in it have this size. */
const PART_BYTES = 1024 * 1024;
const PART_POINTS = 65_536;

export interface OverlapPart {
  /** The part covers the offsets from `start` to `end` (exclusive). */
  readonly start: number;
  readonly end: number;
  /** The sources that reach into the part. They may have points outside of it. */
  readonly sources: readonly PointSource[];
}

/** Returns the parts in time order. The sources must be sorted by their first offset. */
export function splitOverlap(sources: readonly PointSource[]): OverlapPart[] {
  const parts: OverlapPart[] = [];
  let open: PointSource[] = [];
  let start = Number.NEGATIVE_INFINITY;
  let bytes = 0;
  let points = 0;
  for (const source of sources) {
    const end = source.firstOffset;
    const isFull = bytes >= PART_BYTES || points >= PART_POINTS;
    if (isFull && end > (open.at(-1) as PointSource).firstOffset) {
      parts.push({ start, end, sources: open });
      open = open.filter(({ lastOffset }) => lastOffset >= end);
      start = end;
      bytes = 0;
      points = 0;
    }
    open.push(source);
    bytes += source.byteLength ?? 0;
    points += source.count;
  }
  parts.push({ start, end: Number.POSITIVE_INFINITY, sources: open });
  return parts;
}

/** Returns the points of the sources within the part, as sources that are not empty. */
export function pointsInPart({ start, end, sources }: OverlapPart): PointSource[] {
  return sources.flatMap((source) => {
    if (source.firstOffset >= start && source.lastOffset < end) return source;
    const offsets = source.offsets();
    const slice = new SlicedSource(source, lowerBound(offsets, start), lowerBound(offsets, end));
    return slice.count === 0 ? [] : slice;
  });
}

/** Returns the points of the part's sources before and after it. */
export function pointsAroundPart({ start, end, sources }: OverlapPart): PointSource[] {
  const before = {
    start: -Infinity,
    end: start,
    sources: sources.filter((it) => it.firstOffset < start),
  };
  const after = {
    start: end,
    end: Infinity,
    sources: sources.filter((it) => it.lastOffset >= end),
  };
  return [...pointsInPart(before), ...pointsInPart(after)];
}

/** The rows `start` to `end` (exclusive) of a source. */
class SlicedSource implements PointSource {
  readonly sequence: number;
  readonly count: number;
  readonly hasRepeats: boolean;
  readonly #source: PointSource;
  readonly #start: number;

  constructor(source: PointSource, start: number, end: number) {
    this.sequence = source.sequence;
    this.count = end - start;
    this.hasRepeats = source.hasRepeats;
    this.#source = source;
    this.#start = start;
  }

  get firstOffset(): number {
    return this.#source.offsets()[this.#start] as number;
  }

  get lastOffset(): number {
    return this.#source.offsets()[this.#start + this.count - 1] as number;
  }

  offsets(): Float64Array {
    return this.#source.offsets().subarray(this.#start, this.#start + this.count);
  }

  fieldIds(): readonly number[] {
    return this.#source.fieldIds().filter((id) => this.column(id) !== undefined);
  }

  column(fieldId: number): Column | undefined {
    const column = this.#source.column(fieldId);
    return column && sliceColumn(column, this.#start, this.#start + this.count);
  }

  /** A slice decodes the whole column of its source. */
  textBytes(fieldIds: readonly number[]): number {
    return this.#source.textBytes?.(fieldIds) ?? 0;
  }

  summary(fieldId: number): "absent" | undefined {
    return this.#source.summary(fieldId) === "absent" ? "absent" : undefined;
  }
}
