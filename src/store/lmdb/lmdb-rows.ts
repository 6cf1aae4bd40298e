/**
 * Scans rows in LMDB by wrapping the iterator of lmdb-js and verifying each value. Bounds are
 * converted to the conventions of lmdb-js, where "start" is the side at which the scan begins and
 * "" means unbounded.
 */
import type { RangeOptions as LmdbRange } from "lmdb";
import type { Key } from "../../base/key.ts";
import { keyBytesMax } from "../base-tree.ts";
import type { RangeScanOptions, Row } from "../base-tree.ts";
import { createBorrowedRow } from "../borrowed-row.ts";
import { createUnreadableRow } from "../unreadable-row.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import { lmdbError } from "./lmdb-errors.ts";
import type { PinnedCommit } from "./pinned-commit.ts";
import type { RowCodec } from "./row-codec.ts";

interface Span {
  readonly start: Key;
  readonly end: Key | undefined;
}

/** `pin` selects the commit to read. The default is the newest commit. */
type ScanOptions = RangeScanOptions & { readonly pin?: PinnedCommit };

const finished: IteratorResult<Row, undefined> = { done: true, value: undefined };

export const noRows: readonly Row[] = [];

/** The rows of a scan. They can be iterated only once. */
export class LmdbRowIterator implements IterableIterator<Row> {
  readonly #entries: Iterator<{ readonly key: Key; readonly value: Buffer | number }>;
  readonly #codec: RowCodec;
  readonly #file: string;
  readonly #pin: PinnedCommit | undefined;
  readonly #borrows: boolean;

  constructor(environment: LmdbEnvironment, span: Span, options: ScanOptions) {
    const { rows, codec, file } = environment;
    this.#codec = codec;
    this.#file = file;
    this.#borrows = options.borrows === true;
    this.#pin = options.pin;
    this.#pin?.scans.add(this);
    this.#entries = rows.getRange(lmdbRange(span, options))[Symbol.iterator]();
  }

  /** Returns the keys in a key range without reading their values. */
  static keys({ rows }: LmdbEnvironment, span: Span): Iterable<Key> {
    return rows.getKeys(lmdbRange(span, {}));
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Row, undefined> {
    const entry = this.nextStored();
    if (entry === undefined) return finished;
    const { key, size } = entry;
    const codec = this.#codec;
    const value = this.#borrows ? codec.borrowIfIntact(key, size) : codec.takeIfIntact(key, size);
    if (value !== undefined) {
      return { done: false, value: this.#borrows ? createBorrowedRow(key, value) : [key, value] };
    }
    return { done: false, value: createUnreadableRow(key, () => codec.corruption(key)) };
  }

  /**
   * Returns the next row's key and stored size. Its value can be fetched with RowCodec.take() until
   * the next read.
   */
  nextStored(): { readonly key: Key; readonly size: number } | undefined {
    this.#pin?.check();
    try {
      const step = this.#entries.next();
      if (step.done === true) {
        this.#pin?.scans.delete(this);
        return undefined;
      }
      return { key: step.value.key, size: Number(step.value.value) };
    } catch (error) {
      this.return();
      throw lmdbError(error, "read the rows of", this.#file);
    }
  }

  /** Frees the cursor. A for...of loop calls this when it exits early. */
  return(): IteratorResult<Row, undefined> {
    if (this.#pin?.scans.delete(this) !== false) this.#entries.return?.();
    return finished;
  }
}

function lmdbRange(span: Span, options: ScanOptions): LmdbRange {
  const low = cutBound(span.start);
  const high = cutBound(span.end ?? "");
  const { reverse = false, limit = Number.POSITIVE_INFINITY, pin } = options;
  const bounds = reverse
    ? { reverse, limit, start: high, exclusiveStart: true, end: low, inclusiveEnd: true }
    : { limit, start: low, end: high };
  return pin === undefined ? bounds : { ...bounds, transaction: pin.transaction };
}

/** Shortens a bound to a length that LMDB accepts, without changing which rows it selects. */
function cutBound(bound: Key): Key {
  return bound.length <= keyBytesMax ? bound : `${bound.slice(0, keyBytesMax)}\0`;
}
