/**
 * Fetches numbered items a page at a time, and the next page while this one is used: a query asks
 * for one series or group after the other, and must not wait for a shard each time.
 *
 * A *kind* is what is read of the items, such as a span of time. Some queries read another span for
 * each group. So other groups are fetched only when a second one has asked for the same kind.
 */

/** What is kept: with the sizes of pages, this bounds the memory. */
const KINDS_MAX = 4;
const PAGES_MAX = 3;

/** `to` is not included. */
export interface ItemRange {
  readonly from: number;
  readonly to: number;
}

export interface WantedItem<T> {
  readonly kind: string;
  /** The items of its group. */
  readonly group: ItemRange;
  readonly pageItems: number;
  readonly load: (range: ItemRange) => Promise<readonly T[]>;
}

interface Page<T> extends ItemRange {
  readonly items: Promise<readonly T[]>;
}

interface Reading<T> {
  /** The items that may be fetched. */
  within: ItemRange;
  /** The oldest first. */
  readonly pages: Page<T>[];
  /** The item that was asked for last. */
  last: number;
}

export class ReadAhead<T> {
  readonly #all: ItemRange;
  /** The one that was used last is the last. */
  readonly #readings = new Map<string, Reading<T>>();

  constructor(count: number) {
    this.#all = { from: 0, to: count };
  }

  async get(at: number, wanted: WantedItem<T>): Promise<T> {
    const reading = this.#readingOf(at, wanted);
    const page = pageOf(reading, at, wanted);
    const next = at >= reading.last ? page.to : page.from - 1;
    if (at !== reading.last && has(reading.within, next)) pageOf(reading, next, wanted);
    reading.last = at;
    return (await page.items)[at - page.from] as T;
  }

  #readingOf(at: number, { kind, group }: WantedItem<T>): Reading<T> {
    const reading = this.#readings.get(kind) ?? { within: group, pages: [], last: at };
    if (!has(reading.within, at)) reading.within = this.#all;
    this.#readings.delete(kind);
    this.#readings.set(kind, reading);
    const [oldest = kind] = this.#readings.keys();
    if (this.#readings.size > KINDS_MAX) this.#readings.delete(oldest);
    return reading;
  }
}

function pageOf<T>({ pages, within }: Reading<T>, at: number, wanted: WantedItem<T>): Page<T> {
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
  // Whoever needs it hears of the failure.
  page.items.catch(() => {});
  if (pages.push(page) > PAGES_MAX) pages.shift();
  return page;
}

function has({ from, to }: ItemRange, at: number): boolean {
  return at >= from && at < to;
}
