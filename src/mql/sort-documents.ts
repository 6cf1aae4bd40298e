/**
 * Sorts documents. With a limit, a heap keeps the best documents so far, with the worst on top.
 * Without a limit, or if the heap grows too large, an external sort is used.
 */
import { Heap } from "../base/heap.ts";
import type { BsonArray } from "../bson/types.ts";
import type { MqlDocument } from "./mql-document.ts";
import { tryWithoutYielding, computeInSlices, workBudgetExceeded } from "./pauses.ts";
import {
  estimateDocumentMemory,
  spillSettingsOf,
  stageMemoryLimitBytes,
} from "./pipeline/stage-memory.ts";
import { shouldYieldAfterDocument } from "./pipeline/stage.ts";
import type { SharedMemoryBudget } from "./query-context.ts";
import { MemoryReservation } from "./memory-reservation.ts";
import type { SortKey, SortOrder } from "./sort-order.ts";
import { ExternalSort } from "./spill/external-sort.ts";
import { byteKeyOrder, valueKeyOrder } from "./spill/key-order.ts";
import type { KeyOrder } from "./spill/key-order.ts";
import type { PausableIterable, Pausable } from "./steps.ts";
import { measureValueMemory } from "./value-memory.ts";

export interface SortLimits {
  /** The number of leading documents to return. If omitted, all are returned. */
  readonly count?: number | undefined;
  /**
   * The budget to which the sorted documents are charged. An idle cursor keeps its share until it
   * is closed.
   */
  readonly memory?: SharedMemoryBudget | undefined;
}

/** The memory overhead of a heap item, excluding its key and its document. */
const ITEM_BYTES = 64;

/**
 * Sorts documents stably. The results may be encoded copies of the inputs. Throws
 * QueryExceededMemoryLimitNoDiskUseAllowed if the sort must spill but cannot use the disk.
 */
export function sortDocuments<T extends MqlDocument>(
  documents: PausableIterable<T>,
  order: SortOrder,
  limits: SortLimits,
): PausableIterable<T | Buffer> {
  const { bytesOf } = order;
  const steps =
    bytesOf === undefined
      ? sorted(
          documents,
          { order, keys: valueKeyOrder(order.compare), convert: (key) => key },
          limits,
        )
      : sorted(documents, { order, keys: byteKeyOrder, convert: bytesOf }, limits);
  return steps as PausableIterable<T | Buffer>;
}

interface Sorting<K> {
  readonly order: SortOrder;
  readonly keys: KeyOrder<K>;
  readonly convert: (key: SortKey) => K;
}

function* sorted<K>(
  documents: PausableIterable<MqlDocument>,
  { order, keys, convert }: Sorting<K>,
  { count, memory }: SortLimits,
): PausableIterable<MqlDocument> {
  const all = new ExternalSort("$sort", keys, memory);
  let left = count ?? Number.POSITIVE_INFINITY;
  let first = count === undefined ? undefined : new TopDocuments(order, count, memory);
  try {
    for (const document of documents) {
      if (document === undefined || shouldYieldAfterDocument(document)) yield undefined;
      if (document === undefined) continue;
      let key = tryWithoutYielding(order.keyOf, document);
      if (key === workBudgetExceeded) key = yield* computeInSlices(order.keyOf, document);
      if (first === undefined) {
        if (all.add(convert(key), document)) yield* all.flush();
      } else if (!first.add(key, document)) {
        for (const item of yield* first.take()) {
          if (all.add(convert(item.key), item.document)) yield* all.flush();
          if (shouldYieldAfterDocument(item.document)) yield undefined;
        }
        first.end();
        first = undefined;
      }
    }
    for (const entry of first === undefined ? all.sorted() : yield* first.take()) {
      yield entry?.document;
      if (entry === undefined) continue;
      if (--left === 0) return;
      if (first !== undefined && shouldYieldAfterDocument(entry.document)) yield undefined;
    }
  } finally {
    first?.end();
    all.close();
  }
}

interface Item {
  readonly document: MqlDocument;
  readonly key: SortKey;
  /** The document's position in the input, which keeps the sort stable. */
  readonly place: number;
  readonly bytes: number;
}

class TopDocuments {
  readonly #order: SortOrder;
  readonly #countMax: number;
  readonly #bytesMax: number;
  readonly #reservation: MemoryReservation;
  /** The best documents so far, with the one that sorts last on top. */
  readonly #items: Heap<Item>;
  #bytes = 0;
  #nextPosition = 0;

  constructor(order: SortOrder, countMax: number, memory: SharedMemoryBudget | undefined) {
    this.#order = order;
    this.#countMax = countMax;
    const spilling = spillSettingsOf(memory);
    this.#bytesMax =
      spilling === undefined ? stageMemoryLimitBytes(memory) : spilling.afterBytes / 2;
    this.#reservation = new MemoryReservation(memory);
    this.#items = new Heap((a, b) => (order.compare(a.key, b.key) || a.place - b.place) > 0);
  }

  /** Offers a document to the heap. Returns false if the heap now exceeds its memory limit. */
  add(key: SortKey, document: MqlDocument): boolean {
    const items = this.#items;
    const isFull = items.size === this.#countMax;
    const worst = isFull ? items.peek() : undefined;
    if (isFull && (worst === undefined || this.#order.compare(key, worst.key) >= 0)) return true;
    const bytes =
      ITEM_BYTES + measureValueMemory(key as BsonArray) + estimateDocumentMemory(document);
    const item = { document, key, place: this.#nextPosition++, bytes };
    if (isFull) items.replace(item);
    else items.push(item);
    this.#reservation.set((this.#bytes += bytes - (worst?.bytes ?? 0)));
    return this.#bytes <= this.#bytesMax;
  }

  /** Empties the heap and returns its items in sort order. */
  *take(): Pausable<readonly Item[]> {
    const all: Item[] = [];
    for (let item = this.#items.pop(); item !== undefined; item = this.#items.pop()) {
      all.push(item);
      if (shouldYieldAfterDocument(item.document)) yield undefined;
    }
    return all.toReversed();
  }

  end(): void {
    this.#reservation.end();
  }
}
