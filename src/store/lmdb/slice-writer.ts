/**
 * Writes the mutations of a flush to lmdb-js batches, one slice at a time, and updates the row
 * cache.
 *
 * LMDB has no range deletion, so the rows of a deleted range are removed one by one. Their keys are
 * read from the previous commit, which is correct because range deletions precede all puts.
 */
import { assert } from "../../base/assert.ts";
import { bufferView } from "../../base/buffer-view.ts";
import type { Key } from "../../base/key.ts";
import { keyBytesMax } from "../base-tree.ts";
import type { ValueOrTombstone, Mutation } from "../base-tree.ts";
import { packKey } from "../packed-key.ts";
import { PREFETCH_ROWS } from "../prefetch.ts";
import type { RowKeyRange } from "../range-tombstones.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import { LmdbRowIterator } from "./lmdb-rows.ts";
import type { RowCache, RowChange } from "./row-cache.ts";
import { rowChecksumBytes } from "./row-codec.ts";

const SLICE_BYTES_MAX = 1024 * 1024;
/** Only a prepared transaction with a large removal has a larger row. */
const USUAL_ROW_BYTES_MAX = 32 * 1024 * 1024;
/** Opening a cursor for a range deletion counts as this many rows towards a commit's row limit. */
const RANGE_ROWS = 4;

export class FlushSliceWriter {
  readonly #environment: LmdbEnvironment;
  readonly #cache: RowCache;
  readonly #mutations: Iterator<Mutation>;
  #next: IteratorResult<Mutation, unknown>;
  /** The remainder of a range deletion that did not fit into the previous commit. */
  #rangeLeft: RowKeyRange | undefined = undefined;
  #rowsLeft = 0;
  #bytes = 0;
  /** The writes that have not been applied to the row cache yet. */
  #changes: RowChange[] = [];
  #written: RowChange[] | undefined;
  /** The buffer for one commit's encoded values. LMDB reads from it until that commit has ended. */
  readonly #memory = Buffer.allocUnsafeSlow(SLICE_BYTES_MAX).buffer;
  /**
   * The smallest and the largest key that the current commit writes, or "" if it has written none
   * yet.
   */
  #first: Key = "";
  #last: Key = "";

  constructor(environment: LmdbEnvironment, cache: RowCache, mutations: Iterable<Mutation>) {
    this.#environment = environment;
    this.#cache = cache;
    this.#mutations = mutations[Symbol.iterator]();
    this.#next = this.#mutations.next();
  }

  get isDone(): boolean {
    return this.#next.done === true && this.#rangeLeft === undefined;
  }

  /** The size of the next row if it is oversized, or else 0. Such a row begins a slice. */
  get oversizedBytes(): number {
    const next = this.#next;
    const bytes = next.done !== true && next.value.kind === "put" ? next.value.value.length : 0;
    return bytes > USUAL_ROW_BYTES_MAX ? bytes : 0;
  }

  /**
   * Whether the latest batch of writes may change the row, in which case its old value must not be
   * cached.
   */
  mayChange(key: Key): boolean {
    return key <= this.#last && key >= this.#first;
  }

  /**
   * Writes the mutations of the flush's next commit (a slice), at most `rowsMax` rows. Call this
   * inside an lmdb-js batch, after the previous slice has committed. The writes are also added to
   * `written`.
   */
  putSlice(rowsMax: number, written?: RowChange[]): void {
    this.#written = written;
    this.#rowsLeft = rowsMax;
    this.#bytes = 0;
    this.#first = this.#last = "";
    while (this.#rowsLeft > 0 && this.#bytes < SLICE_BYTES_MAX) {
      if (this.#rangeLeft !== undefined) {
        this.#removeRange(this.#rangeLeft);
      } else if (
        this.#next.done === true ||
        (this.#rowsLeft < rowsMax && this.oversizedBytes > 0)
      ) {
        break;
      } else {
        this.#apply(this.#next.value);
        this.#next = this.#mutations.next();
      }
    }
    this.#updateCache();
  }

  #updateCache(): void {
    this.#cache.changedAll(this.#changes);
    this.#written?.push(...this.#changes);
    this.#changes = [];
  }

  #apply(mutation: Mutation): void {
    if (mutation.kind === "deleteRange") {
      this.#rowsLeft -= RANGE_ROWS;
      this.#rangeLeft = mutation;
      return;
    }
    const { key } = mutation;
    const isValid = key.length >= 1 && key.length <= keyBytesMax;
    assert(isValid || mutation.kind === "delete", "Key must have 1 to keyBytesMax bytes");
    if (isValid) this.#write(key, mutation.kind === "put" ? mutation.value : null);
  }

  #removeRange(range: RowKeyRange): void {
    this.#rangeLeft = undefined;
    if (range.end !== undefined && range.end <= range.start) return;
    for (const key of LmdbRowIterator.keys(this.#environment, range)) {
      if (this.#rowsLeft <= 0) {
        this.#rangeLeft = { start: key, end: range.end };
        return;
      }
      this.#write(key, null);
    }
  }

  #write(key: Key, entry: ValueOrTombstone): void {
    const { rows, codec } = this.#environment;
    this.#rowsLeft--;
    if (this.#first === "") this.#first = key;
    if (key > this.#last) this.#last = key;
    else if (key < this.#first) this.#first = key;
    if (this.#changes.length === PREFETCH_ROWS) this.#updateCache();
    this.#changes.push({ key, hash: packKey(key).hash, entry });
    if (entry === null) return void rows.remove(key);
    const at = this.#bytes;
    const length = entry.length + rowChecksumBytes;
    this.#bytes += key.length + length;
    const into = at + length > SLICE_BYTES_MAX ? undefined : bufferView(this.#memory, at, length);
    void rows.put(key, codec.store(key, entry, into));
  }
}
