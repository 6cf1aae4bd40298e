/**
 * Cursors for merging very many streams in bounded memory. Each stream is closed as soon as a
 * *page* of its next points has been copied, and is reopened after them when the page is used up.
 *
 *   page   hour, offset, value of each slot;  hour, offset, value …
 */
import type { Column } from "../../../models/series/columns/column.ts";
import { fieldTypeCodes } from "../../../models/series/columns/field-type.ts";
import type { PointBatch } from "../../../models/series/columns/series-scan.ts";
import { windowOffsetToEpochNs } from "../../../models/series/catalog/series-time.ts";
import type { ColumnType } from "../../column-type.ts";
import type { MemoryAccount } from "../../memory-account.ts";
import type { CellValue } from "../../result.ts";
import type { PointStream, StreamStep } from "./groups.ts";
import type { RandomAccessList } from "./list.ts";
import type { InputColumnBinding } from "./points.ts";
import { bindingForCopiedPoints, QueryPointBatch } from "./points.ts";
import type { StreamCursorOptions, StreamCursors } from "./stream-cursors.ts";
import { hasQueriedValue } from "./stream-cursors.ts";
import type { StreamMergeHeap } from "./stream-heap.ts";
import type { ScanTimeBounds } from "../compile/time-bounds.ts";
import { isIntegerType } from "../../column-type.ts";

/**
 * The approximate total number of values in all pages. The fewer the streams, the longer each page.
 */
const PAGED_VALUES = 4_000_000;
/** The number of header elements (hour and offset) before the values of each point. */
const HEAD = 2;
const PAGE_BYTES = 100;
/** The estimated memory usage of a value, excluding the characters of a string. */
const VALUE_BYTES = 24;

interface Page {
  readonly binding: InputColumnBinding;
  readonly values: CellValue[];
  /** Whether the stream may have more points after this page. */
  readonly isCut: boolean;
}

export class PagedStreamCursors implements StreamCursors {
  readonly #heap: StreamMergeHeap;
  readonly #options: StreamCursorOptions;
  readonly #streams: RandomAccessList<PointStream>;
  readonly #memory: MemoryAccount;
  readonly #pages: (Page | undefined)[];
  /** The target number of values per page. */
  readonly #length: number;
  /** The index of each stream's current point within its page. */
  readonly #starts: Uint32Array;

  constructor(
    heap: StreamMergeHeap,
    options: StreamCursorOptions,
    from: {
      readonly streams: RandomAccessList<PointStream>;
      readonly memory: MemoryAccount;
      readonly pagedValues: number | undefined;
    },
  ) {
    this.#length = (from.pagedValues ?? PAGED_VALUES) / from.streams.length;
    this.#pages = new Array<Page | undefined>(from.streams.length).fill(undefined);
    this.#starts = new Uint32Array(from.streams.length);
    this.#heap = heap;
    this.#options = options;
    this.#streams = from.streams;
    this.#memory = from.memory;
  }

  open(streamIndex: number, stream: PointStream): boolean | Promise<boolean> {
    return this.#read(streamIndex, stream, { ...this.#options.bounds, takesFew: true });
  }

  next(streamIndex: number): boolean | Promise<boolean> {
    const { binding, values, isCut } = this.#pageOf(streamIndex);
    const start = (this.#starts[streamIndex] ?? 0) + HEAD + binding.slots.length;
    if (start < values.length) return this.#moveTo(streamIndex, start);
    const last = windowOffsetToEpochNs(
      this.#heap.hours[streamIndex] ?? 0,
      this.#heap.offsets[streamIndex] ?? 0,
    );
    this.#drop(streamIndex);
    const stream = isCut ? this.#streams.at(streamIndex) : undefined;
    if (stream === undefined) return false;
    const { bounds } = this.#options;
    const rest = bounds.isAscending ? { from: last + 1n } : { to: last - 1n };
    const again = { ...bounds, ...rest, takesFew: true, isAgain: true };
    return again.from <= again.to && this.#read(streamIndex, stream, again);
  }

  pointsOf(streamIndex: number): QueryPointBatch {
    const { binding, values } = this.#pageOf(streamIndex);
    const start = this.#starts[streamIndex] ?? 0;
    return pointOf(binding, values.slice(start, start + HEAD + binding.slots.length));
  }

  rowOf(): number {
    return 0;
  }

  valueOf(streamIndex: number, slot: number): CellValue {
    return this.#pageOf(streamIndex).values[(this.#starts[streamIndex] ?? 0) + HEAD + slot] ?? null;
  }

  #pageOf(streamIndex: number): Page {
    return this.#pages[streamIndex] ?? noPage;
  }

  #moveTo(streamIndex: number, start: number): boolean {
    const { values } = this.#pageOf(streamIndex);
    this.#starts[streamIndex] = start;
    this.#heap.hours[streamIndex] = Number(values[start]);
    this.#heap.offsets[streamIndex] = Number(values[start + 1]);
    return true;
  }

  #read(
    streamIndex: number,
    stream: PointStream,
    bounds: ScanTimeBounds,
  ): boolean | Promise<boolean> {
    const source = stream.read(bounds);
    const copy = new PageBuilder(this.#options, this.#length);
    if (!(Symbol.iterator in source)) return this.#readLater(streamIndex, source, copy);
    const steps = source[Symbol.iterator]();
    // Any batch may take long to read, even one that has few rows or none for the query.
    while (!this.#options.pacer.isDue()) {
      const { done, value } = steps.next();
      if (done === true || (value !== undefined && copy.isFullWith(value))) {
        steps.return?.();
        return this.#put(streamIndex, copy);
      }
    }
    return this.#readLater(streamIndex, { [Symbol.iterator]: () => steps }, copy);
  }

  async #readLater(
    streamIndex: number,
    source: Iterable<StreamStep> | AsyncIterable<StreamStep>,
    copy: PageBuilder,
  ): Promise<boolean> {
    const { pacer } = this.#options;
    if (pacer.isDue()) await pacer.pause();
    for await (const points of source) {
      if (pacer.isDue()) await pacer.pause();
      if (points === undefined) continue;
      // Copy all rows of a subquery. They may share a time, so the stream cannot be resumed by
      // time.
      if (points.isRows) copy.addAll(points);
      else if (copy.isFullWith(points)) break;
    }
    return this.#put(streamIndex, copy);
  }

  #put(streamIndex: number, { binding, values, isCut }: PageBuilder): boolean {
    if (binding === undefined) return false;
    const page = { binding, values, isCut };
    this.#memory.hold(bytesOf(page));
    this.#pages[streamIndex] = page;
    return this.#moveTo(streamIndex, 0);
  }

  #drop(streamIndex: number): void {
    const page = this.#pageOf(streamIndex);
    this.#memory.release(bytesOf(page));
    this.#pages[streamIndex] = noPage;
  }
}

const noPage: Page = {
  binding: { slots: [], places: [], tagSlots: new Map(), isRows: false },
  values: [],
  isCut: false,
};

function bytesOf({ values }: Page): number {
  let bytes = PAGE_BYTES + values.length * VALUE_BYTES;
  for (const value of values) if (typeof value === "string") bytes += value.length;
  return bytes;
}

/** Collects the next points of a stream into a page. */
class PageBuilder {
  binding: InputColumnBinding | undefined;
  readonly values: CellValue[] = [];
  isCut = false;
  readonly #options: StreamCursorOptions;
  readonly #length: number;

  constructor(options: StreamCursorOptions, length: number) {
    this.#options = options;
    this.#length = length;
  }

  /** Copies as many points as fit, and returns whether the page is now full. */
  isFullWith(points: QueryPointBatch): boolean {
    const width = points.binding.slots.length + HEAD;
    const most = Math.max(1, Math.floor(this.#length / width));
    const length = Math.min(most, this.#options.rowsWanted) * width;
    this.#copy(points, length);
    this.isCut = this.values.length >= length;
    return this.isCut;
  }

  addAll(points: QueryPointBatch): void {
    this.#copy(points, Infinity);
  }

  #copy(points: QueryPointBatch, length: number): void {
    const { bounds, driving } = this.#options;
    const { values } = this;
    const { binding, count, offsets, startHour } = points;
    for (let at = 0; at < count && values.length < length; at++) {
      const row = bounds.isAscending ? at : count - 1 - at;
      if (!hasQueriedValue(points, row, driving)) continue;
      this.binding = binding;
      values.push(startHour, offsets[row] ?? 0);
      for (let slot = 0; slot < binding.slots.length; slot++) values.push(points.value(slot, row));
    }
  }
}

/** Wraps a copied point in a single-row batch. */
function pointOf(binding: InputColumnBinding, values: readonly CellValue[]): QueryPointBatch {
  const tags: (readonly [string, string])[] = [];
  for (const [slot, name] of binding.tagSlots) {
    const value = values[HEAD + slot];
    if (typeof value === "string") tags.push([name, value]);
  }
  return new QueryPointBatch(new PointCopy(binding, values), bindingForCopiedPoints(binding), tags);
}

class PointCopy implements PointBatch {
  readonly startHour: number;
  readonly count = 1;
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly #binding: InputColumnBinding;
  readonly #values: readonly CellValue[];

  constructor(binding: InputColumnBinding, values: readonly CellValue[]) {
    this.startHour = Number(values[0]);
    this.firstOffset = Number(values[1]);
    this.lastOffset = this.firstOffset;
    this.#binding = binding;
    this.#values = values;
  }

  offsets(): Float64Array {
    return Float64Array.of(this.firstOffset);
  }

  column(slot: number): Column | undefined {
    const value = this.#values[HEAD + slot] ?? null;
    return columnOf(value, this.#binding.slots[slot]?.type ?? "unknown");
  }

  summary(): undefined {
    return undefined;
  }
}

function columnOf(value: CellValue, type: ColumnType): Column | undefined {
  const present = undefined;
  switch (typeof value) {
    case "number": {
      const kind = isIntegerType(type) ? fieldTypeCodes[type] : fieldTypeCodes.float;
      return { type: kind, values: Float64Array.of(value), present };
    }
    case "bigint":
      if (type === "unsigned") {
        return { type: fieldTypeCodes.unsigned, values: BigUint64Array.of(value), present };
      }
      return { type: fieldTypeCodes.integer, values: BigInt64Array.of(value), present };
    case "boolean":
      return { type: fieldTypeCodes.boolean, values: Uint8Array.of(value ? 1 : 0), present };
    case "string":
      return { type: fieldTypeCodes.string, values: [value], present };
    default:
      return undefined;
  }
}
