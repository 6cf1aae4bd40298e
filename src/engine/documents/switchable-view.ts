/**
 * A read view whose underlying state can be replaced while scans are open. A query begins on the
 * current state, which costs nothing, and moves to a snapshot of that state before it yields to the
 * event loop. If the snapshot is revoked because it retains too much disk space, `renew` may supply
 * a newer one.
 */
import { assert } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import type { ConflictCheckedView, TrackedQuery } from "../../shard/transaction.ts";
import type { RangeScanOptions, ReadView, Row } from "../../store/base-tree.ts";

/** The target of a query that is not running, so that it keeps no memtable in memory. */
export const noView: ReadView = {
  get: refuseRead,
  range: () => ({ [Symbol.iterator]: () => ({ next: refuseRead }) }),
};

function refuseRead(): never {
  assert(false, "A query must not read before its start or after its end");
}

export class SwitchableView implements ConflictCheckedView {
  #target: ConflictCheckedView;
  readonly #open = new Set<SwitchableRange>();
  readonly #renew: () => ReadView | undefined;

  constructor(target: ReadView, renew: () => ReadView | undefined = () => undefined) {
    this.#target = target;
    this.#renew = renew;
  }

  /** Switches to another view. Open scans keep their positions. */
  moveTo(target: ReadView): void {
    this.#target = target;
    for (const range of this.#open) range.moveTo(target);
  }

  get(key: Key): Uint8Array | undefined {
    try {
      return this.#target.get(key);
    } catch (error) {
      this.#renewOrThrow(error);
      return this.#target.get(key);
    }
  }

  /**
   * Moves to a newer snapshot if the error means that the current one was revoked, and rethrows
   * otherwise.
   */
  readonly #renewOrThrow = (error: unknown): void => {
    const newer = isCronosError(error, "OVERLOADED") ? this.#renew() : undefined;
    if (newer === undefined) throw error;
    this.moveTo(newer);
  };

  range(start: Key, end: Key | undefined, options: RangeScanOptions = {}): Iterable<Row> {
    const parts = { target: this.#target, open: this.#open, goOn: this.#renewOrThrow };
    return new SwitchableRange({ ...parts, start, end, options });
  }

  /** This method exists only while the target is a transaction. */
  get forQuery(): ConflictCheckedView["forQuery"] {
    return this.#target.forQuery && ((query) => this.#forQuery(query));
  }

  #forQuery(query: TrackedQuery): ReadView {
    const current = (): ReadView => this.#target.forQuery?.(query) ?? this.#target;
    const parts = { open: this.#open, goOn: this.#renewOrThrow, viewAfterMove: current };
    return {
      get: (key) => current().get(key),
      range: (start, end, options = {}) => {
        return new SwitchableRange({ ...parts, target: current(), start, end, options });
      },
    };
  }

  /** Ends all scans. */
  close(): void {
    for (const range of this.#open) range.return();
    this.#target = noView;
  }
}

interface RangeDependencies {
  readonly target: ReadView;
  readonly open: Set<SwitchableRange>;
  readonly goOn: (error: unknown) => void;
  readonly start: Key;
  readonly end: Key | undefined;
  readonly options: RangeScanOptions;
  /** Returns the view to read after a move. By default the new target is read. */
  readonly viewAfterMove?: () => ReadView;
}

class SwitchableRange implements IterableIterator<Row> {
  readonly #open: Set<SwitchableRange>;
  readonly #renewOrThrow: RangeDependencies["goOn"];
  readonly #options: RangeScanOptions;
  readonly #viewAfterMove: RangeDependencies["viewAfterMove"];
  #rows: Iterator<Row>;
  #start: Key;
  #end: Key | undefined;
  #last: Key | undefined;
  #left: number;

  constructor({ target, open, goOn, start, end, options, viewAfterMove }: RangeDependencies) {
    this.#viewAfterMove = viewAfterMove;
    this.#open = open;
    this.#renewOrThrow = goOn;
    this.#start = start;
    this.#end = end;
    this.#options = options;
    this.#left = options.limit ?? Number.POSITIVE_INFINITY;
    this.#rows = target.range(start, end, options)[Symbol.iterator]();
    open.add(this);
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Row> {
    const result = this.#nextRow();
    if (result.done === true) {
      this.#open.delete(this);
      return result;
    }
    this.#last = result.value[0];
    this.#left--;
    return result;
  }

  #nextRow(): IteratorResult<Row> {
    try {
      return this.#rows.next();
    } catch (error) {
      this.#renewOrThrow(error);
      return this.#rows.next();
    }
  }

  return(): IteratorResult<Row> {
    this.#open.delete(this);
    this.#rows.return?.();
    return { done: true, value: undefined };
  }

  moveTo(moved: ReadView): void {
    const target = this.#viewAfterMove?.() ?? moved;
    this.#rows.return?.();
    if (this.#last !== undefined) {
      if (this.#options.reverse === true) this.#end = this.#last;
      else this.#start = `${this.#last}\0`;
    }
    const options = { ...this.#options, limit: this.#left };
    const isEmpty = this.#end !== undefined && this.#start >= this.#end;
    const rows = isEmpty || this.#left <= 0 ? [] : target.range(this.#start, this.#end, options);
    this.#rows = rows[Symbol.iterator]();
  }
}
