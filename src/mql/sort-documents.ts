/**
 * Sorting documents in memory. All are sorted in runs of a few thousand, which are merged as they
 * are read, so that others have a turn in between. If only the first ones are wanted, a heap has
 * the best so far, with the worst of them on top.
 */
import { Heap } from "../base/heap.ts";
import type { MqlDocument } from "./mql-document.ts";
import { mqlError } from "./mql-error.ts";
import { bytesOfDocument, stageBytesMax } from "./pipeline/held-bytes.ts";
import type { SharedMemory } from "./query-context.ts";
import { SharedPart } from "./shared-part.ts";
import type { SortKey, SortOrder } from "./sort-order.ts";
import { SortedRuns } from "./sorted-runs.ts";
import type { Steps } from "./steps.ts";

export interface SortLimits {
  /** Only the first so many are wanted: then no more are kept. */
  readonly count?: number | undefined;
  /** A cursor that nobody reads keeps what it has sorted: it counts here until it is closed. */
  readonly memory?: SharedMemory | undefined;
}

/** After so many documents others have a turn. */
const TURN_DOCUMENTS = 256;

/** About what a key takes besides its document. */
const KEY_BYTES = 64;

interface Item<T> {
  readonly document: T;
  readonly key: SortKey;
  /** Its place in the input: equal documents stay in their order. */
  readonly place: number;
}

type CompareItems = (a: Item<unknown>, b: Item<unknown>) => number;

/**
 * All documents in this order; equal ones stay in theirs. Throws
 * QueryExceededMemoryLimitNoDiskUseAllowed if they are more than a stage may hold.
 */
export function* sortDocuments<T extends MqlDocument>(
  documents: Steps<T>,
  order: SortOrder,
  { count, memory }: SortLimits,
): Steps<T> {
  const bytesMax = stageBytesMax(memory);
  const part = new SharedPart(memory);
  const compare: CompareItems = (a, b) => order.compare(a.key, b.key) || a.place - b.place;
  const held = count === undefined ? new All<T>(compare) : new First<T>(compare, count);
  let bytes = 0;
  let place = 0;
  try {
    for (const document of documents) {
      if (document === undefined) {
        yield undefined;
        continue;
      }
      const dropped = held.add({ document, key: order.keyOf(document), place: place++ });
      if (dropped !== document) {
        bytes += KEY_BYTES + bytesOfDocument(document);
        if (dropped !== undefined) bytes -= KEY_BYTES + bytesOfDocument(dropped);
        if (bytes > bytesMax) throw tooLarge(bytesMax);
        part.set(bytes);
      }
      if (place % TURN_DOCUMENTS === 0) yield undefined;
    }
    yield* held.sorted();
  } finally {
    part.end();
  }
}

function tooLarge(bytesMax: number): Error {
  const text =
    `Sort exceeded memory limit of ${bytesMax} bytes, and there is no sorting on disk: ` +
    "create an index for it, or raise --query-max-memory";
  return mqlError("QueryExceededMemoryLimitNoDiskUseAllowed", text, { kind: "TOO_LARGE" });
}

/** What was sorted so far. */
interface Held<T> {
  /** Returns the document that is not wanted any more, which may be the new one. */
  add(item: Item<T>): T | undefined;
  sorted(): Steps<T>;
}

class All<T> implements Held<T> {
  readonly #runs: SortedRuns<Item<T>>;

  constructor(compare: CompareItems) {
    this.#runs = new SortedRuns<Item<T>>(compare);
  }

  add(item: Item<T>): undefined {
    this.#runs.add(item);
  }

  *sorted(): Steps<T> {
    for (const { document } of this.#runs.sorted()) yield document;
  }
}

class First<T> implements Held<T> {
  readonly #compare: CompareItems;
  readonly #countMax: number;
  /** The worst one is on top. */
  readonly #items: Heap<Item<T>>;

  constructor(compare: CompareItems, countMax: number) {
    this.#compare = compare;
    this.#countMax = countMax;
    this.#items = new Heap((a, b) => compare(a, b) > 0);
  }

  add(item: Item<T>): T | undefined {
    const items = this.#items;
    if (items.size < this.#countMax) {
      items.push(item);
      return undefined;
    }
    const worst = items.peek();
    if (worst === undefined || this.#compare(item, worst) > 0) return item.document;
    items.replace(item);
    return worst.document;
  }

  *sorted(): Steps<T> {
    const documents: T[] = [];
    for (let item = this.#items.pop(); item !== undefined; item = this.#items.pop()) {
      documents.push(item.document);
      if (documents.length % TURN_DOCUMENTS === 0) yield undefined;
    }
    while (documents.length > 0) yield documents.pop();
  }
}
