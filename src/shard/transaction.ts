/**
 * What an operation sees and can do. The contract between the shard below and the models above.
 *
 * An operation is a synchronous function over a Transaction: it touches nothing else, so that it is
 * atomic and serial by construction. A throw undoes it. Its own writes are visible to its reads.
 */
import type { ShardTimeMs } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { KeyRange } from "./commit-history.ts";

/**
 * Makes a row's new value of the one that is there; undefined: no row. It keeps neither. `stamp`
 * gives 10 bytes that say the transaction's place in the order of commits: they are larger than
 * those of every transaction committed before. They are not known before the commit: until then
 * `stamp` throws INVALID_ARGUMENT.
 */
export type Merge = (
  before: Uint8Array | undefined,
  stamp: () => Uint8Array,
) => Uint8Array | undefined;

/** What somebody who read a row rests on, if not on all of it. */
export interface Assumption {
  /** Whether it is true of the row that is there at commit; if not, that is a conflict. */
  readonly holds: (row: Uint8Array | undefined) => boolean;
  /**
   * For writes that rest on the rest of the row: makes up for what is there instead. Runs at
   * commit, before the transaction's own writes.
   */
  readonly mend?: (tx: Transaction, row: Uint8Array | undefined) => void;
}

/** The state that a transaction has read, without its own writes, and the state at its commit. */
export interface QueryStates {
  readonly before: ReadView;
  readonly after: ReadView;
}

/** A reader whose result depends on only some of the changes to the rows that it reads. */
export interface Query {
  /** Whether the result may differ because another transaction has written this row. */
  affects(key: Key, states: QueryStates): boolean;
  /** The rows that determine the result, whichever rows are read to find it. */
  readonly scope?: KeyRange;
  /** Its rows decide which rows other queries read: after any write, their scopes are checked. */
  readonly guidesPlans?: boolean;
}

/** A view whose reads may be checked at commit, as those of an interactive transaction are. */
export interface CheckedView extends ReadView {
  /** Of the row that get() has just shown only this matters to the reader. */
  assume?(key: Key, assumption: Assumption): void;
  /**
   * The same rows, but a write to one that is read there conflicts only if it affects the query.
   * get() shows the changes of modify() and leaves them to the commit. Not for stamped rows.
   */
  readonly forQuery?: ((query: Query) => ReadView) | undefined;
  /** Checks the row at commit even if reads are not checked now: what is written rests on it. */
  checkRow?(key: Key): void;
  /** Runs a part of which all reads are checked at commit, even if others are not now. */
  checked?<T>(run: () => T): T;
}

export interface Transaction extends CheckedView {
  /** The shard's clock: never behind the last record, the same during the whole operation. */
  readonly now: ShardTimeMs;
  /** Writes a row. The value is copied. */
  put(key: Key, value: Uint8Array): void;
  /**
   * Writes a row of `length` bytes and returns those bytes for the caller to fill before the
   * operation ends: a large value is then built in place instead of copied.
   */
  reserve(key: Key, length: number): Buffer;
  delete(key: Key): void;
  /** Deletes every row with start <= key < end (no end: to the last). */
  deleteRange(start: Key, end: Key | undefined): void;
  /**
   * Does a part that is kept whole or not at all: if `run` throws, what it wrote is taken back,
   * with its hooks, and what was written before stays. Who goes on after an error of a part needs
   * this. A part that failed because of a bug fails the transaction, whoever catches the error.
   */
  savepoint<T>(run: () => T): T;
  /**
   * For changes that are made blindly, such as adding to a counter: runs at once; in an interactive
   * transaction at commit, after the read set was checked, so that it never makes two conflict.
   * `heldBytes` is about what it will write.
   */
  atCommit(run: (tx: Transaction) => void, heldBytes?: number): void;
  /**
   * Only present while a commit is prepared, to be applied later. Writes that depend on that later
   * moment, such as sequence numbers, are stored as a call instead: see Finishers in spread.ts.
   */
  atFinish?(kind: string, argument: Uint8Array): void;
  /**
   * Changes one row by a function of its value alone. In an interactive transaction that happens at
   * commit, so that it never makes two conflict; a read before that shows the change, and is a read
   * like any other. `heldBytes` is what the function keeps in memory until then.
   */
  modify(key: Key, merge: Merge, heldBytes?: number): void;
  /**
   * What it writes, or so many bytes of it, serves what frees space, as the note that an event is
   * done does: a full disk takes it, too.
   */
  useReserve(bytes?: number): void;
  /** Runs after the operation succeeded and its writes are the tip; not when it is undone. */
  onApplied(run: () => void): void;
  /** Runs if the operation is undone (it threw), newest first: takes derived state back. */
  onUndone(run: () => void): void;
  /** Runs once the operation's record is durable; not when it is lost. */
  onDurable(run: () => void): void;
}
