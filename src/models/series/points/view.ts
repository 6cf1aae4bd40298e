/**
 * A consistent view of all stored points: a snapshot of the store, plus the rows of each head that
 * were durable at that moment. The view keeps reading its heads even if they are sealed meanwhile.
 */
import { assert } from "../../../base/assert.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { forEachInSteps } from "../../../base/steps.ts";
import type { Steps } from "../../../base/steps.ts";
import type { TimeWindowId } from "../catalog/rows.ts";
import { sortAndDeduplicateIds } from "../index/series-id-union.ts";
import { emptySeriesIds, intersectIds } from "../index/series-ids.ts";
import type { SeriesIds } from "../index/series-ids.ts";
import { lowerBound } from "./bounds.ts";
import { BlockReadAhead } from "./block-read-ahead.ts";
import {
  readBlockByteSizes,
  readEarliestBlockInRange,
  latestBlockStartOffset,
  readBlocks,
  readBlocksIfFew,
  readLeadingBlocksInSteps,
  readTrailingBlocks,
} from "./block-rows.ts";
import type { Column } from "../columns/column.ts";
import type { DropMarkerRegistry } from "./drop-markers.ts";
import type { HeadBuffer, HeadBufferTimeWindow } from "./head-buffer.ts";
import { headSourcesOrSteps, readHeadSources } from "./head-source.ts";
import { readNewestPoint } from "./newest-point.ts";
import type { PointSource } from "./point-source.ts";
import { emptyBatch, scanPointSources } from "./scan.ts";
import type { WindowScanOptions } from "./scan.ts";
import type {
  PointBatch,
  ScanRange,
  SeriesLocation,
  SeriesReadView,
} from "../columns/series-scan.ts";
import { WINDOW_OFFSET_END_NS } from "../catalog/series-time.ts";
import { offsetsIn } from "./window-range.ts";
import { scanWindowSeries } from "./window-series.ts";
import { splitIdsByPage, WindowSeriesFilter } from "./window-series-filter.ts";
import { LOOKUPS_PER_OPERATION } from "./window-task.ts";
import type { PolicyTimeWindowCache } from "./window-stats.ts";
import type { Snapshot } from "../../../store/base-tree.ts";

/** A head, with the row count and the windows that are visible to a view. */
interface HeadPart {
  readonly head: HeadBuffer;
  readonly rows: number;
  readonly windows: readonly HeadBufferTimeWindow[];
}

/** The blocks and heads that hold the points of one window of a policy. */
interface WindowParts {
  readonly startHour: number;
  /** The bit mask of the duration classes of the window's blocks, or 0 if it has no blocks. */
  readonly spans: number;
  /** Whether the window may have newest-point rows. */
  readonly hasNewest: boolean;
  /** The read-ahead for the window's blocks, or undefined if it has no blocks. */
  readonly ahead: BlockReadAhead | undefined;
  readonly heads: { readonly part: HeadPart; readonly window: HeadBufferTimeWindow }[];
}

/** The fields, windows and time range of a read whose cost is estimated. */
export interface ReadCostEstimateRequest {
  readonly fieldIds: readonly number[];
  readonly startHours: ReadonlySet<number>;
  readonly from: bigint;
  readonly to: bigint;
}

/** The estimated cost of reading a series. */
export interface ReadCostEstimate {
  /** The number of windows that have points of the series. */
  readonly windows: number;
  /** The number of values that are in memory rather than in blocks. */
  readonly cachedValues: number;
  /** The number of windows that have blocks of the series. */
  readonly sealedWindows: number;
  readonly blocks: number;
  readonly blockBytes: number;
}

/** An inclusive time range of a policy, in nanoseconds since 1970. */
export interface SearchedSpan {
  readonly policyId: number;
  readonly from: bigint;
  readonly to: bigint;
  /** The start hours of windows whose points do not count. */
  readonly ignoredHours?: ReadonlySet<number>;
}

type SeriesInPolicy = Pick<SeriesLocation, "policyId" | "seriesId">;

/** The points at the start or the end of a scanned range. */
interface PartEnd {
  /** The range of offsets for which `sources` contain all points. */
  readonly from: number;
  readonly to: number;
  readonly sources: readonly PointSource[];
}

interface ViewParts {
  readonly heads: readonly HeadBuffer[];
  readonly drops: DropMarkerRegistry;
  /** The cache of window statistics, which must match the snapshot. */
  readonly stored: PolicyTimeWindowCache;
}

export class SeriesStorageReadView implements SeriesReadView {
  readonly #snapshot: Snapshot;
  readonly #heads: readonly HeadPart[];
  /** The windows of each policy that has been read so far, in time order. */
  readonly #windows = new Map<number, readonly WindowParts[]>();
  readonly #filters = new Map<number, WindowSeriesFilter<WindowParts>>();
  readonly #stored: PolicyTimeWindowCache;
  #isReleased = false;

  constructor(snapshot: Snapshot, { heads, drops, stored }: ViewParts) {
    this.#stored = stored;
    this.#snapshot = snapshot;
    this.#heads = heads.map((head) => {
      const windows = [...head.windows()].filter(
        (each) => !drops.isWindowDurablyDropped(head, each),
      );
      return { head, rows: head.durableRows, windows };
    });
  }

  *scan(
    series: SeriesLocation,
    fieldIds: readonly number[],
    range: ScanRange,
  ): Generator<PointBatch, void, undefined> {
    for (const batch of this.#scanInSteps(series, fieldIds, range)) {
      if (batch !== undefined) yield batch;
      else if (range.mayPause === true) yield emptyBatch;
    }
  }

  *#scanInSteps(
    series: SeriesLocation,
    fieldIds: readonly number[],
    range: ScanRange,
  ): Generator<PointBatch | undefined, void, undefined> {
    const descending = range.descending === true;
    this.#assertOpen();
    for (const window of this.#filterOf(series.policyId).windowsOf(series.seriesId, range)) {
      this.#assertOpen();
      const { startHour } = window;
      const { from, to } = offsetsIn(startHour, range);
      const part = { startHour, from, to, descending, fieldIds };
      // Skip the read-ahead if a newest-point row may exist, since it is cheaper than the blocks.
      const isNewest = descending && range.takesFew === true && window.hasNewest;
      const near = isNewest ? undefined : window.ahead?.blocksOf(series.seriesId);
      if (near !== undefined) {
        const heads = yield* headSources(window, series.seriesId, part);
        yield* scanPointSources([...near.map(({ source }) => source), ...heads], part);
        continue;
      }
      // If the query needs only a few points, start with that end of the range, to avoid reading
      // all blocks.
      const end = range.takesFew === true ? yield* this.#endOf(series, window, part) : undefined;
      if (end !== undefined) {
        yield* scanPointSources(end.sources, { ...part, from: end.from, to: end.to });
        if (descending) part.to = end.from - 1;
        else part.from = end.to + 1;
      }
      for (let isFirst = true; part.to >= part.from; isFirst = false) {
        this.#assertOpen();
        const next = descending
          ? yield* this.#trailingPart(series, window, { ...part, isFirst })
          : yield* this.#leadingPart(series, window, part);
        const isAll = next.from === part.from && next.to === part.to;
        yield* scanPointSources(
          next.sources,
          isAll ? part : { ...part, from: next.from, to: next.to },
        );
        if (descending) part.to = next.from - 1;
        else part.from = next.to + 1;
      }
    }
  }

  /**
   * Returns those of the ascending ids that have no point in any of the spans. Each window is
   * searched once for many series, so the cost follows the series that it has.
   */
  *seriesWithoutPoints(seriesIds: SeriesIds, spans: readonly SearchedSpan[]): Steps<SeriesIds> {
    const empty = new Uint32Array(seriesIds.length);
    let count = 0;
    for (const page of splitIdsByPage(seriesIds)) {
      let left = page;
      for (const span of spans) left = yield* this.#pageWithoutPoints(left, span);
      empty.set(left, count);
      count += left.length;
    }
    return empty.slice(0, count);
  }

  *#pageWithoutPoints(page: SeriesIds, span: SearchedSpan): Steps<SeriesIds> {
    if (page.length === 0) return page;
    this.#assertOpen();
    const filter = this.#filterOf(span.policyId);
    // Most series that remain have points in the newest windows.
    const range = { from: span.from, to: span.to, descending: true };
    let left = page;
    for (const window of filter.windowsOf(page[0] as number, range, page.at(-1))) {
      if (span.ignoredHours?.has(window.startHour) === true) continue;
      left = withoutIds(left, yield* this.#seriesInWindow(left, window, span));
      if (left.length === 0) break;
      yield;
      this.#assertOpen();
    }
    return left;
  }

  /** Returns those of the ids that have a point in the window's part of the span. */
  *#seriesInWindow(ids: SeriesIds, window: WindowParts, span: SearchedSpan): Steps<SeriesIds> {
    const { startHour } = window;
    const at = { policyId: span.policyId, startHour };
    const part = { startHour, ...offsetsIn(startHour, span), descending: true, fieldIds: [] };
    const isWhole = part.from === 0 && part.to >= WINDOW_OFFSET_END_NS;
    const found: number[] = [];
    for (const seriesId of this.#candidatesIn(ids, window, at)) {
      if (seriesId !== undefined) {
        if (isWhole || (yield* this.#hasPointIn({ ...at, seriesId }, window, part)))
          found.push(seriesId);
        if (isWhole) continue;
      }
      yield;
      this.#assertOpen();
    }
    return sortAndDeduplicateIds(Uint32Array.from(found));
  }

  /** Yields those of the ids that the window has, in any order, and undefined after each lookup. */
  *#candidatesIn(
    ids: SeriesIds,
    { spans, heads }: WindowParts,
    at: TimeWindowId,
  ): Iterable<number | undefined> {
    const inHeads = seriesInHeads(ids, heads);
    yield* inHeads;
    let seriesIds = spans === 0 ? emptySeriesIds : withoutIds(ids, inHeads);
    while (seriesIds.length > 0) {
      const budget = { lookups: LOOKUPS_PER_OPERATION };
      const { covered, found } = scanWindowSeries(this.#snapshot, at, { seriesIds, budget });
      for (const { seriesId } of found) yield seriesId;
      seriesIds = seriesIds.subarray(covered);
      yield;
    }
  }

  *#hasPointIn(
    series: SeriesInPolicy,
    window: WindowParts,
    part: WindowScanOptions,
  ): Steps<boolean> {
    const near = window.ahead?.blocksOf(series.seriesId)?.map(({ source }) => source);
    const { sources, to } =
      near === undefined
        ? yield* this.#leadingPart(series, window, part)
        : {
            sources: [...near, ...(yield* headSources(window, series.seriesId, part))],
            to: part.to,
          };
    // A read ends early only before a block that begins within the range.
    if (to < part.to) return true;
    // Merging the sources would not change the answer.
    return sources.some((source) => scanPointSources([source], part).next().done !== true);
  }

  /** Returns the start times of a policy's windows in ascending order, as hours since 1970. */
  windowStarts(policyId: number): readonly number[] {
    return this.#windowsOf(policyId).map(({ startHour }) => startHour);
  }

  /** Estimates the cost of reading a series. */
  *costOf(
    { policyId, seriesId }: SeriesLocation,
    { fieldIds, startHours, from, to }: ReadCostEstimateRequest,
  ): Steps<ReadCostEstimate> {
    const cost = { windows: 0, cachedValues: 0, sealedWindows: 0, blocks: 0, blockBytes: 0 };
    const range = { from: 0, to: WINDOW_OFFSET_END_NS };
    for (const { startHour, spans, heads } of this.#windowsOf(policyId)) {
      if (!startHours.has(startHour)) continue;
      const at = { policyId, startHour, seriesId };
      const sizes = spans === 0 ? [] : readBlockByteSizes(this.#snapshot, at, { ...range, spans });
      const earlierBlocks = cost.blocks;
      yield* forEachInSteps(sizes, (bytes) => {
        cost.blocks++;
        cost.blockBytes += bytes;
        return bytes;
      });
      let hasPoints = cost.blocks > earlierBlocks;
      cost.sealedWindows += hasPoints ? 1 : 0;
      for (const { part, window } of heads) {
        if (part.head.newestOffset(window, seriesId, part.rows) === undefined) continue;
        hasPoints = true;
        const wanted = { seriesId, end: part.rows, ...offsetsIn(startHour, { from, to }) };
        const sources = yield* readHeadSources(part.head, window, wanted);
        yield* forEachInSteps(sources, (source) => {
          for (const id of fieldIds) cost.cachedValues += valueCount(source.column(id));
          return source.count * fieldIds.length;
        });
      }
      cost.windows += hasPoints ? 1 : 0;
    }
    return cost;
  }

  release(): void {
    if (this.#isReleased) return;
    this.#isReleased = true;
    this.#snapshot.release();
  }

  #assertOpen(): void {
    assert(!this.#isReleased, "View must not be read after its release");
  }

  #filterOf(policyId: number): WindowSeriesFilter<WindowParts> {
    return getOrCreate(this.#filters, policyId, () => {
      return new WindowSeriesFilter(this.#snapshot, policyId, this.#windowsOf(policyId));
    });
  }

  *#sourcesOf(
    series: SeriesInPolicy,
    window: WindowParts,
    range: { readonly from: number; readonly to: number },
  ): Steps<readonly PointSource[]> {
    const { policyId, seriesId } = series;
    const { startHour, spans } = window;
    const at = { policyId, startHour, seriesId };
    const { from, to } = range;
    const blocks = spans === 0 ? [] : yield* readBlocks(this.#snapshot, at, { from, to, spans });
    const heads = yield* headSources(window, seriesId, range);
    return [...blocks.map(({ source }) => source), ...heads];
  }

  /** Returns the first few megabytes of the range. */
  *#leadingPart(
    series: SeriesInPolicy,
    window: WindowParts,
    part: WindowScanOptions,
  ): Steps<PartEnd> {
    const { policyId, seriesId } = series;
    const { startHour, spans } = window;
    const { from } = part;
    const { blocks, end } =
      spans === 0
        ? { blocks: [], end: Infinity }
        : yield* readLeadingBlocksInSteps(
            this.#snapshot,
            { policyId, startHour, seriesId },
            { from, to: part.to, spans },
          );
    const to = Math.min(part.to, end - 1);
    const heads = yield* headSources(window, seriesId, { from, to });
    return { from, to, sources: [...blocks.map(({ source }) => source), ...heads] };
  }

  /** Returns the last few megabytes of the range. */
  *#trailingPart(
    { policyId, seriesId }: SeriesInPolicy,
    window: WindowParts,
    { from, to, isFirst }: WindowScanOptions & { readonly isFirst: boolean },
  ): Steps<PartEnd> {
    const { startHour, spans } = window;
    const at = { policyId, startHour, seriesId };
    const range = { from, to, spans };
    // Most series fit in one read, which takes fewer seeks in ascending order.
    const few = spans === 0 ? [] : isFirst && readBlocksIfFew(this.#snapshot, at, range);
    if (few === undefined) yield;
    const { blocks, start } = few
      ? { blocks: few, start: from }
      : yield* readTrailingBlocks(this.#snapshot, at, range);
    const heads = yield* headSources(window, seriesId, { from: start, to });
    return { from: start, to, sources: [...blocks.map(({ source }) => source), ...heads] };
  }

  /**
   * Returns roughly the first block of points in scan order, or undefined to read the whole range.
   */
  *#endOf(
    series: SeriesLocation,
    window: WindowParts,
    part: WindowScanOptions,
  ): Steps<PartEnd | undefined> {
    const { from, to, descending } = part;
    if (descending) return yield* this.#newestPart(series, window, { from, to });
    const { policyId, seriesId } = series;
    const { startHour, spans } = window;
    const at = { policyId, startHour, seriesId };
    const first =
      spans === 0
        ? undefined
        : yield* readEarliestBlockInRange(this.#snapshot, at, { from, to, spans });
    if (first === undefined || first.lastOffset >= to) return undefined;
    return yield* this.#leadingPart(series, window, { ...part, to: first.lastOffset });
  }

  *#newestPart(
    series: SeriesLocation,
    window: WindowParts,
    range: { readonly from: number; readonly to: number },
  ): Steps<PartEnd | undefined> {
    const { policyId, seriesId } = series;
    const { startHour, spans, heads, hasNewest } = window;
    let from = range.from;
    for (const { part, window: of } of heads) {
      const offset = part.head.newestOffset(of, seriesId, part.rows);
      if (offset !== undefined && offset <= range.to) from = Math.max(from, offset);
    }
    const at = { policyId, startHour, seriesId };
    const known = hasNewest ? readNewestPoint(this.#snapshot, at, seriesId) : undefined;
    if (known !== undefined && known.lastOffset <= range.to) {
      // Skip the blocks, because none has a later point than the newest-point row.
      from = Math.max(from, known.lastOffset);
      const last = yield* headSources(window, seriesId, { from, to: range.to });
      const sources = known.lastOffset === from ? [known, ...last] : last;
      return { from, to: range.to, sources };
    }
    if (spans > 0) {
      from = Math.max(from, latestBlockStartOffset(this.#snapshot, at, { ...range, spans }) ?? 0);
    }
    if (from === range.from) return undefined;
    const end = { from, to: range.to };
    return { ...end, sources: yield* this.#sourcesOf(series, window, end) };
  }

  #windowsOf(policyId: number): readonly WindowParts[] {
    const known = this.#windows.get(policyId);
    if (known !== undefined) return known;
    const windows = new Map<number, WindowParts>();
    for (const { startHour, stats } of this.#stored.of(this.#snapshot, policyId)) {
      const { spans, newest } = stats;
      const hasNewest = newest === 1;
      const at = { policyId, startHour };
      const readAhead = spans === 0 ? undefined : new BlockReadAhead(this.#snapshot, at);
      windows.set(startHour, { startHour, spans, hasNewest, ahead: readAhead, heads: [] });
    }
    for (const part of this.#heads) {
      for (const window of part.windows) {
        if (window.policyId !== policyId) continue;
        const { startHour } = window;
        const parts = windows.get(startHour) ?? noBlocks(startHour);
        windows.set(startHour, parts);
        parts.heads.push({ part, window });
      }
    }
    const sorted = [...windows.values()].sort((a, b) => a.startHour - b.startHour);
    this.#windows.set(policyId, sorted);
    return sorted;
  }
}

/** Returns the points of a series in each head that covers the window. */
function* headSources(
  { heads }: WindowParts,
  seriesId: number,
  { from, to }: { readonly from: number; readonly to: number },
): Steps<readonly PointSource[]> {
  const sources: PointSource[] = [];
  for (const { part, window } of heads) {
    const read = headSourcesOrSteps(part.head, window, { seriesId, end: part.rows, from, to });
    for (const source of Array.isArray(read) ? read : yield* read) sources.push(source);
  }
  return sources;
}

/** Returns those of the ids that have visible rows in any of the heads. */
function seriesInHeads(ids: SeriesIds, heads: WindowParts["heads"]): SeriesIds {
  const found: number[] = [];
  for (const { part, window } of heads) {
    const { series } = window;
    for (const id of series.size < ids.length ? intersectIds(series.sortedIds(), ids) : ids) {
      if (part.head.newestOffset(window, id, part.rows) !== undefined) found.push(id);
    }
  }
  return sortAndDeduplicateIds(Uint32Array.from(found));
}

/** Subtracts a subset. Unlike subtractIds(), it takes no step for each id that remains. */
function withoutIds(ids: SeriesIds, subset: SeriesIds): SeriesIds {
  if (subset.length === 0) return ids;
  const rest = ids.slice();
  let end = lowerBound(ids, subset[0] as number);
  let start = end + 1;
  for (let i = 1; i <= subset.length; i++) {
    const next = i < subset.length ? lowerBound(ids, subset[i] as number) : ids.length;
    rest.copyWithin(end, start, next);
    end += next - start;
    start = next + 1;
  }
  return rest.subarray(0, end);
}

function noBlocks(startHour: number): WindowParts {
  return { startHour, spans: 0, hasNewest: false, ahead: undefined, heads: [] };
}

/** Returns the number of points that have a value. */
function valueCount(column: Column | undefined): number {
  if (column === undefined) return 0;
  const { present, values } = column;
  return present === undefined ? values.length : present.reduce((sum, one) => sum + one, 0);
}
