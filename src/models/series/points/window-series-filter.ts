/**
 * Rules out the windows of a snapshot in which a series has no points. Without it, a query of many
 * series would look up each of them in every window of the policy.
 *
 * Series that are created together have neighbouring ids, and mostly share their windows. So the
 * filter keeps only the lowest and highest id that has blocks, for each window and page of ids.
 */
import { getOrCreate } from "../../../base/maps.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { NO_ROW } from "../index/newest-row-by-series.ts";
import { lowerBound } from "./bounds.ts";
import type { HeadBufferTimeWindow } from "./head-buffer.ts";
import { windowsInRange } from "./window-range.ts";
import type { ScanRange } from "../columns/series-scan.ts";
import { findSeriesWithBlocks, IDS_PER_SEEK } from "./window-series.ts";

/** Reading a page's bounds takes up to two seeks, which does not pay for fewer series. */
const REQUESTS_BEFORE_BOUNDS = 3;

interface FilteredWindow {
  readonly startHour: number;
  readonly heads: readonly { readonly window: HeadBufferTimeWindow }[];
}

/** The ids of one page that may have blocks in a window. There are none if `highest` is -1. */
interface PageBounds<T> {
  readonly window: T;
  readonly startHour: number;
  requests: number;
  lowest: number;
  highest: number;
}

export class WindowSeriesFilter<T extends FilteredWindow> {
  readonly #view: ReadView;
  readonly #policyId: number;
  readonly #windows: readonly T[];
  /** The windows that may have points of a page, by the page's first id. */
  readonly #pages = new Map<number, readonly PageBounds<T>[]>();

  /** The windows must be in time order. */
  constructor(view: ReadView, policyId: number, windows: readonly T[]) {
    this.#view = view;
    this.#policyId = policyId;
    this.#windows = windows;
  }

  /**
   * Yields the windows that may have points of the series in the range, in the order of the scan.
   * `lastId` extends that to the following series of the same page.
   */
  *windowsOf(seriesId: number, range: ScanRange, lastId = seriesId): Iterable<T> {
    const first = seriesId - (seriesId % IDS_PER_SEEK);
    const candidates = windowsInRange(this.#pageAt(first), range);
    if (range.descending === true) candidates.reverse();
    let hasEmpty = false;
    try {
      for (const bounds of candidates) {
        if (bounds.requests++ === REQUESTS_BEFORE_BOUNDS) this.#narrow(bounds);
        hasEmpty ||= isEmpty(bounds);
        if (mayHavePoints(bounds, seriesId, lastId)) yield bounds.window;
      }
    } finally {
      if (hasEmpty)
        this.#pages.set(
          first,
          this.#pageAt(first).filter((each) => !isEmpty(each)),
        );
    }
  }

  #pageAt(first: number): readonly PageBounds<T>[] {
    return getOrCreate(this.#pages, first, () => {
      const highest = first + IDS_PER_SEEK - 1;
      return this.#windows.map((window) => {
        return { window, startHour: window.startHour, requests: 0, lowest: first, highest };
      });
    });
  }

  #narrow(bounds: PageBounds<T>): void {
    const at = { policyId: this.#policyId, startHour: bounds.startHour };
    const span = { first: bounds.lowest, last: bounds.highest };
    const lowest = findSeriesWithBlocks(this.#view, at, span);
    if (lowest === undefined) {
      bounds.highest = -1;
      return;
    }
    bounds.lowest = lowest;
    bounds.highest = findSeriesWithBlocks(this.#view, at, { ...span, reverse: true }) ?? lowest;
  }
}

function isEmpty({ highest, window }: PageBounds<FilteredWindow>): boolean {
  return highest === -1 && window.heads.length === 0;
}

function mayHavePoints(bounds: PageBounds<FilteredWindow>, first: number, last: number): boolean {
  if (last >= bounds.lowest && first <= bounds.highest) return true;
  return bounds.window.heads.some(({ window }) => {
    return first < last || window.series.get(first) !== NO_ROW;
  });
}

/** Divides ascending ids into the pages of the filter. */
export function* splitIdsByPage(ids: Uint32Array): Iterable<Uint32Array> {
  for (let start = 0; start < ids.length;) {
    const first = ids[start] as number;
    const end = lowerBound(ids, first - (first % IDS_PER_SEEK) + IDS_PER_SEEK);
    yield ids.subarray(start, end);
    start = end;
  }
}
