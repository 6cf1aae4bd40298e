/**
 * Merges several sources of one series and window into one source with ascending, unique times. For
 * points with the same time, the source with the higher sequence number wins, field by field.
 * Within a source, the later point wins. A point with the replacement marker hides all fields of
 * the points that it wins against.
 *
 *   entries   the source and row of every point, by time; for equal times, the winner comes first
 *   starts    the index of the first entry of each time
 */
import type { Column } from "../columns/column.ts";
import { MutableColumn } from "../columns/mutable-column.ts";
import { REPLACEMENT_MARKER_ID } from "../lines/replacement-marker.ts";
import type { PointSource } from "./point-source.ts";

/** The read position in one source during a merge. */
interface Cursor {
  readonly source: PointSource;
  readonly number: number;
  readonly offsets: Float64Array;
  at: number;
}

export class MergedPointSource implements PointSource {
  readonly sequence: number;
  readonly hasRepeats = false;
  readonly #sources: readonly PointSource[];
  readonly #offsets: Float64Array;
  readonly #entrySources: Uint32Array;
  readonly #entryRows: Uint32Array;
  readonly #starts: Uint32Array;
  readonly #columns = new Map<number, Column | undefined>();

  /** `sources` must not be empty, and may be in any order. */
  constructor(sources: readonly PointSource[]) {
    this.#sources = sources.toSorted((a, b) => b.sequence - a.sequence);
    this.sequence = (this.#sources[0] as PointSource).sequence;
    const total = sources.reduce((sum, { count }) => sum + count, 0);
    const entries = { sources: new Uint32Array(total), rows: new Uint32Array(total) };
    const offsets = new Float64Array(total);
    const starts = new Uint32Array(total + 1);
    const count = mergeInto(this.#sources, { ...entries, offsets, starts });
    this.#entrySources = entries.sources;
    this.#entryRows = entries.rows;
    this.#offsets = offsets.subarray(0, count);
    this.#starts = starts.subarray(0, count + 1);
    if (count < total) this.#dropReplacedEntries();
  }

  get count(): number {
    return this.#offsets.length;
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
    const ids = new Set(this.#sources.flatMap((source) => source.fieldIds()));
    return [...ids].sort((a, b) => a - b);
  }

  column(fieldId: number): Column | undefined {
    if (this.#columns.has(fieldId)) return this.#columns.get(fieldId);
    const column = this.#merge(fieldId);
    this.#columns.set(fieldId, column);
    return column;
  }

  textBytes(fieldIds: readonly number[]): number {
    return this.#sources.reduce((sum, source) => sum + (source.textBytes?.(fieldIds) ?? 0), 0);
  }

  summary(fieldId: number): "absent" | undefined {
    const isAbsent = this.#sources.every((source) => source.summary(fieldId) === "absent");
    return isAbsent ? "absent" : undefined;
  }

  /**
   * Removes the entries that follow a marked entry of the same time. The marked entry stays, so the
   * merged point still hides the points of older sources that are not part of this merge.
   */
  #dropReplacedEntries(): void {
    const markers = this.#sources.map((source) => source.column(REPLACEMENT_MARKER_ID));
    if (markers.every((marker) => marker === undefined)) return;
    let kept = 0;
    let start = 0;
    for (let i = 1; i <= this.count; i++) {
      const end = this.#starts[i] as number;
      for (let entry = start; entry < end; entry++) {
        const source = this.#entrySources[entry] as number;
        const row = this.#entryRows[entry] as number;
        this.#entrySources[kept] = source;
        this.#entryRows[kept++] = row;
        const marker = markers[source];
        if (marker !== undefined && marker.present?.[row] !== 0) break;
      }
      this.#starts[i] = kept;
      start = end;
    }
  }

  #merge(fieldId: number): Column | undefined {
    const columns = this.#sources.map((source) => source.column(fieldId));
    // The sources are sorted newest first. Values whose type differs from the newest are hidden.
    const type = columns.find((column) => column !== undefined)?.type;
    if (type === undefined) return undefined;
    const merged = new MutableColumn(type, this.count);
    for (let i = 0; i < this.count; i++) {
      const end = this.#starts[i + 1] as number;
      for (let entry = this.#starts[i] as number; entry < end; entry++) {
        const column = columns[this.#entrySources[entry] as number];
        const row = this.#entryRows[entry] as number;
        if (column === undefined || column.type !== type || column.present?.[row] === 0) continue;
        merged.copy(i, column, row);
        break;
      }
    }
    return merged.finish();
  }
}

interface Entries {
  readonly sources: Uint32Array;
  readonly rows: Uint32Array;
  readonly offsets: Float64Array;
  readonly starts: Uint32Array;
}

/** Fills `into` and returns the number of distinct times. `sources` must be sorted newest first. */
function mergeInto(sources: readonly PointSource[], into: Entries): number {
  const waiting = sources
    .map((source, number) => ({ source, number, offsets: source.offsets(), at: 0 }))
    .sort((a, b) => a.source.firstOffset - b.source.firstOffset);
  let begun = 0;
  /** The cursors that may hold the next point, newest source first. */
  let active: Cursor[] = [];
  let times = 0;
  let entries = 0;
  for (;;) {
    let next = earliest(active);
    for (; begun < waiting.length; begun++) {
      const cursor = waiting[begun] as Cursor;
      if (cursor.source.firstOffset > next) break;
      next = cursor.source.firstOffset;
      active = [...active, cursor].sort((a, b) => a.number - b.number);
    }
    if (next === Number.POSITIVE_INFINITY) return times;
    into.offsets[times] = next;
    for (const cursor of active) entries = consumePointsAtOffset(cursor, next, { into, entries });
    into.starts[++times] = entries;
    if (active.some(isDone)) active = active.filter((cursor) => !isDone(cursor));
  }
}

function earliest(cursors: readonly Cursor[]): number {
  let next = Number.POSITIVE_INFINITY;
  for (const { offsets, at } of cursors) {
    const offset = offsets[at] as number;
    if (offset < next) next = offset;
  }
  return next;
}

/** Consumes the cursor's points at one time, and appends them to the entries in reverse order. */
function consumePointsAtOffset(
  cursor: Cursor,
  offset: number,
  out: { readonly into: Entries; readonly entries: number },
): number {
  const { offsets } = cursor;
  let end = cursor.at;
  while (end < offsets.length && offsets[end] === offset) end++;
  let { entries } = out;
  for (let row = end - 1; row >= cursor.at; row--) {
    out.into.sources[entries] = cursor.number;
    out.into.rows[entries++] = row;
  }
  cursor.at = end;
  return entries;
}

function isDone(cursor: Cursor): boolean {
  return cursor.at >= cursor.offsets.length;
}
