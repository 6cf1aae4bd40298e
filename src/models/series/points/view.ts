/**
 * One consistent state of everything stored: a snapshot of the rows, and of each head the rows that
 * were durable. Heads that are sealed in the meantime are still read here as they were.
 */
import { assert } from "../../../base/assert.ts";
import { BlockAhead } from "./block-ahead.ts";
import { blockSizes, firstBlock, lastFirstOffset, readBlocks } from "./block-rows.ts";
import type { Column } from "../columns/column.ts";
import type { Drops } from "./drop.ts";
import type { Head, HeadWindow } from "./head.ts";
import { HeadSource } from "./head-source.ts";
import { readNewest } from "./newest-point.ts";
import type { PointSource } from "./point-source.ts";
import { batchesOf } from "./scan.ts";
import type { WindowPart } from "./scan.ts";
import type { PointBatch, ScanRange, SeriesPlace, SeriesView } from "../columns/series-scan.ts";
import { HOUR_NS_BIG, OFFSET_END } from "../catalog/series-time.ts";
import type { WindowCache } from "./window-stats.ts";
import type { Snapshot } from "../../../store/base-tree.ts";

const OFFSET_END_BIG = BigInt(OFFSET_END);

/** A head as a view sees it. */
interface HeadPart {
  readonly head: Head;
  readonly rows: number;
  readonly windows: readonly HeadWindow[];
}

/** What there is of a policy in a window. */
interface WindowParts {
  readonly startHour: number;
  /** Spans of its blocks; 0: it has none. */
  readonly spans: number;
  /** Whether series may have rows of their newest points. */
  readonly hasNewest: boolean;
  /** Reads blocks of one series after the other; undefined: the window has none. */
  readonly ahead: BlockAhead | undefined;
  readonly heads: { readonly part: HeadPart; readonly window: HeadWindow }[];
}

/** What is to be read of a series: these fields, in these windows, from one instant to another. */
export interface ReadPart {
  readonly fieldIds: readonly number[];
  readonly startHours: ReadonlySet<number>;
  readonly from: bigint;
  readonly to: bigint;
}

/** What reading a series takes. */
export interface ReadCost {
  /** That have points of it. */
  readonly windows: number;
  /** That are not in blocks yet. */
  readonly cachedValues: number;
  /** Windows that have blocks of it. */
  readonly sealedWindows: number;
  readonly blocks: number;
  readonly blockBytes: number;
}

/** Points at an end of a part. */
interface PartEnd {
  /** Offsets between which they are all there are. */
  readonly from: number;
  readonly to: number;
  readonly sources: readonly PointSource[];
}

interface ViewParts {
  readonly heads: readonly Head[];
  readonly drops: Drops;
  /** Must be valid for the snapshot. */
  readonly stored: WindowCache;
}

export class StorageView implements SeriesView {
  readonly #snapshot: Snapshot;
  readonly #heads: readonly HeadPart[];
  /** Windows of each policy that was requested, in the order of time. */
  readonly #windows = new Map<number, readonly WindowParts[]>();
  readonly #stored: WindowCache;
  #isReleased = false;

  constructor(snapshot: Snapshot, { heads, drops, stored }: ViewParts) {
    this.#stored = stored;
    this.#snapshot = snapshot;
    this.#heads = heads.map((head) => {
      const windows = [...head.windows()].filter((each) => !drops.durableWindow(head, each));
      return { head, rows: head.durableRows, windows };
    });
  }

  *scan(
    series: SeriesPlace,
    fieldIds: readonly number[],
    range: ScanRange,
  ): Generator<PointBatch, void, undefined> {
    const descending = range.descending === true;
    const windows = this.#windowsOf(series.policyId);
    for (const window of descending ? windows.toReversed() : windows) {
      assert(!this.#isReleased, "View must not be read after its release");
      const { startHour } = window;
      const { from, to } = offsetsIn(startHour, range);
      if (from > to) continue;
      const part = { startHour, from, to, descending, fieldIds };
      // The newest point may have a row of its own, which is less to read than the blocks.
      const isNewest = descending && range.takesFew === true && window.hasNewest;
      const near = isNewest ? undefined : window.ahead?.blocksOf(series.seriesId);
      if (near !== undefined) {
        const heads = headSources(window, series.seriesId, part);
        yield* batchesOf([...near.map(({ source }) => source), ...heads], part);
        continue;
      }
      // A query for one end only does not read all blocks.
      const end = range.takesFew === true ? this.#endOf(series, window, part) : undefined;
      if (end !== undefined) {
        yield* batchesOf(end.sources, { ...part, from: end.from, to: end.to });
        if (descending) part.to = end.from - 1;
        else part.from = end.to + 1;
      }
      if (part.to >= part.from) yield* batchesOf(this.#sourcesOf(series, window, part), part);
    }
  }

  /** When the windows of a policy begin, hours since 1970, ascending. */
  windowStarts(policyId: number): readonly number[] {
    return this.#windowsOf(policyId).map(({ startHour }) => startHour);
  }

  /** What there is to read of a series. */
  costOf(
    { policyId, seriesId }: SeriesPlace,
    { fieldIds, startHours, from, to }: ReadPart,
  ): ReadCost {
    const cost = { windows: 0, cachedValues: 0, sealedWindows: 0, blocks: 0, blockBytes: 0 };
    const range = { from: 0, to: OFFSET_END };
    for (const { startHour, spans, heads } of this.#windowsOf(policyId)) {
      if (!startHours.has(startHour)) continue;
      const at = { policyId, startHour, seriesId };
      const blocks = spans === 0 ? [] : blockSizes(this.#snapshot, at, { ...range, spans });
      let hasPoints = blocks.length > 0;
      cost.sealedWindows += blocks.length > 0 ? 1 : 0;
      cost.blocks += blocks.length;
      for (const bytes of blocks) cost.blockBytes += bytes;
      for (const { part, window } of heads) {
        const whole = { seriesId, end: part.rows, ...range };
        if (HeadSource.of(part.head, window, whole) === undefined) continue;
        hasPoints = true;
        const wanted = { ...whole, ...offsetsIn(startHour, { from, to }) };
        const source = HeadSource.of(part.head, window, wanted);
        for (const id of fieldIds) cost.cachedValues += valueCount(source?.column(id));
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

  #sourcesOf(
    series: SeriesPlace,
    window: WindowParts,
    range: { readonly from: number; readonly to: number },
  ): readonly PointSource[] {
    const { policyId, seriesId } = series;
    const { startHour, spans } = window;
    const at = { policyId, startHour, seriesId };
    const blocks = spans === 0 ? [] : readBlocks(this.#snapshot, at, { ...range, spans });
    return [...blocks.map(({ source }) => source), ...headSources(window, seriesId, range)];
  }

  /** What a part begins with in its order, about a block; undefined: read all of it. */
  #endOf(series: SeriesPlace, window: WindowParts, part: WindowPart): PartEnd | undefined {
    const { from, to, descending } = part;
    if (descending) return this.#newestPart(series, window, { from, to });
    const { policyId, seriesId } = series;
    const { startHour, spans } = window;
    const at = { policyId, startHour, seriesId };
    const first = spans === 0 ? undefined : firstBlock(this.#snapshot, at, { from, to, spans });
    if (first === undefined || first.lastOffset >= to) return undefined;
    const range = { from, to: first.lastOffset };
    return { ...range, sources: this.#sourcesOf(series, window, range) };
  }

  #newestPart(
    series: SeriesPlace,
    window: WindowParts,
    range: { readonly from: number; readonly to: number },
  ): PartEnd | undefined {
    const { policyId, seriesId } = series;
    const { startHour, spans, heads, hasNewest } = window;
    let from = range.from;
    for (const { part, window: of } of heads) {
      const offset = part.head.newestOffset(of, seriesId, part.rows);
      if (offset !== undefined && offset <= range.to) from = Math.max(from, offset);
    }
    const at = { policyId, startHour, seriesId };
    const known = hasNewest ? readNewest(this.#snapshot, at, seriesId) : undefined;
    if (known !== undefined && known.lastOffset <= range.to) {
      // No block has a point after it.
      from = Math.max(from, known.lastOffset);
      const last = headSources(window, seriesId, { from, to: range.to });
      const sources = known.lastOffset === from ? [known, ...last] : last;
      return { from, to: range.to, sources };
    }
    if (spans > 0) {
      from = Math.max(from, lastFirstOffset(this.#snapshot, at, { ...range, spans }) ?? 0);
    }
    if (from === range.from) return undefined;
    const end = { from, to: range.to };
    return { ...end, sources: this.#sourcesOf(series, window, end) };
  }

  #windowsOf(policyId: number): readonly WindowParts[] {
    const known = this.#windows.get(policyId);
    if (known !== undefined) return known;
    const windows = new Map<number, WindowParts>();
    for (const { startHour, stats } of this.#stored.of(this.#snapshot, policyId)) {
      const { spans, newest } = stats;
      const hasNewest = newest === 1;
      const at = { policyId, startHour };
      const ahead = spans === 0 ? undefined : new BlockAhead(this.#snapshot, at);
      windows.set(startHour, { startHour, spans, hasNewest, ahead, heads: [] });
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

/** What the heads of a window have of a series. */
function headSources(
  { heads }: WindowParts,
  seriesId: number,
  { from, to }: { readonly from: number; readonly to: number },
): readonly PointSource[] {
  const sources: PointSource[] = [];
  for (const { part, window } of heads) {
    const source = HeadSource.of(part.head, window, { seriesId, end: part.rows, from, to });
    if (source !== undefined) sources.push(source);
  }
  return sources;
}

function noBlocks(startHour: number): WindowParts {
  return { startHour, spans: 0, hasNewest: false, ahead: undefined, heads: [] };
}

/** Where a span of time begins and ends in a window, ns from its start; it may lie outside. */
function offsetsIn(
  startHour: number,
  span: { readonly from: bigint; readonly to: bigint },
): { from: number; to: number } {
  const start = BigInt(startHour) * HOUR_NS_BIG;
  const from = span.from > start ? span.from - start : 0n;
  const to = span.to - start < OFFSET_END_BIG ? span.to - start : OFFSET_END_BIG;
  return { from: Number(from), to: Number(to) };
}

/** How many points have a value. */
function valueCount(column: Column | undefined): number {
  if (column === undefined) return 0;
  const { present, values } = column;
  return present === undefined ? values.length : present.reduce((sum, one) => sum + one, 0);
}
