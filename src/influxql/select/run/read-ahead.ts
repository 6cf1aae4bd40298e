/**
 * Fetches numbered items a page at a time, and prefetches the next page. A query requests one
 * series or group after another, and should not wait for a shard each time.
 *
 * A *kind* identifies which data is read from the items, such as a time range. Some queries read a
 * different range for each group, so prefetching crosses group boundaries only after a second group
 * has requested the same kind.
 */

/**
 * How many kinds of read (such as different time ranges) are cached, and how many pages for each.
 * With the page size, they bound memory use.
 */
const KINDS_MAX = 4;
const PAGES_MAX = 3;

/** A range of item numbers. `to` is exclusive. */
export interface ItemIndexRange {
  readonly from: number;
  readonly to: number;
}

export interface ReadAheadRequest<T> {
  readonly kind: string;
  /** The range of items in the same group as the requested item. */
  readonly group: ItemIndexRange;
  readonly pageItems: number;
  readonly load: (range: ItemIndexRange) => Promise<readonly T[]>;
}

interface Page<T> extends ItemIndexRange {
  readonly items: Promise<readonly T[]>;
}

interface Reading<T> {
  /** The items that may be fetched. */
  within: ItemIndexRange;
  /** The cached pages, oldest first. */
  readonly pages: Page<T>[];
  /** The number of the most recently requested item. */
  last: number;
}

export class ReadAheadPageCache<T> {
  readonly #all: ItemIndexRange;
  /** The state for each kind of read (such as a time range), from least to most recently used. */
  readonly #readings = new Map<string, Reading<T>>();

  constructor(count: number) {
    this.#all = { from: 0, to: count };
  }

  async get(at: number, wanted: ReadAheadRequest<T>): Promise<T> {
    const reading = this.#readingOf(at, wanted);
    const page = pageOf(reading, at, wanted);
    const next = at >= reading.last ? page.to : page.from - 1;
    if (at !== reading.last && has(reading.within, next)) pageOf(reading, next, wanted);
    reading.last = at;
    return (await page.items)[at - page.from] as T;
  }

  #readingOf(at: number, { kind, group }: ReadAheadRequest<T>): Reading<T> {
    const reading = this.#readings.get(kind) ?? { within: group, pages: [], last: at };
    if (!has(reading.within, at)) reading.within = this.#all;
    this.#readings.delete(kind);
    this.#readings.set(kind, reading);
    const [oldest = kind] = this.#readings.keys();
    if (this.#readings.size > KINDS_MAX) this.#readings.delete(oldest);
    return reading;
  }
}

function pageOf<T>(
  { pages, within }: Reading<T>,
  at: number,
  wanted: ReadAheadRequest<T>,
): Page<T> {
  const known = pages.find((page) => has(page, at));
  if (known !== undefined) return known;
  const start = at - (at % wanted.pageItems);
  let from = Math.max(start, within.from);
  let to = Math.min(start + wanted.pageItems, within.to);
  for (const other of pages) {
    if (other.to <= at) from = Math.max(from, other.to);
    else to = Math.min(to, other.from);
  }
  const page = { from, to, items: wanted.load({ from, to }) };
  // Avoid an unhandled rejection. A caller that needs the page still receives the error.
  page.items.catch(() => {});
  if (pages.push(page) > PAGES_MAX) pages.shift();
  return page;
}

function has({ from, to }: ItemIndexRange, at: number): boolean {
  return at >= from && at < to;
}
