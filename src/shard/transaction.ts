/**
 * The interface through which operations read and write rows. It is the contract between the shard
 * and the models.
 *
 * An operation is a synchronous function over a Transaction. It touches nothing else, so it is
 * atomic and serial by construction. If it throws, it is undone. Its reads see its own writes.
 */
import type { ShardTimeMs } from "../base/ids.ts";
import type { Key } from "../base/key.ts";
import type { ReadView } from "../store/base-tree.ts";
import type { KeyRange } from "./commit-history.ts";
import type { StagedWrites } from "./staged-writes.ts";
import type { CommitPreparation } from "./commit-preparation.ts";

/**
 * Computes a row's new value from its current value, where undefined means no row. It must not
 * retain either value. `stamp` returns the transaction's 10-byte commit stamp, which is greater
 * than the stamps of all earlier commits. The stamp is unknown before the commit, so reading a
 * stamped value earlier throws INVALID_ARGUMENT.
 */
export interface RowMergeFunction {
  (before: Uint8Array | undefined, stamp: () => Uint8Array): Uint8Array | undefined;
  /** Returns one function with the effect of all these, of which it is the first, if there is one. */
  readonly combine?: (all: readonly RowMergeFunction[]) => RowMergeFunction | undefined;
}

/**
 * A condition that a row must still meet at commit, for a reader that does not depend on the row's
 * whole value.
 */
export interface RowPrecondition {
  /** Returns whether the row meets the condition at commit. If not, the commit has a conflict. */
  holds(row: Uint8Array | undefined): boolean;
  /**
   * Corrects writes that were computed from parts of the row that the condition does not cover,
   * given the row's value at commit. It runs before the transaction's own writes are applied.
   */
  correct?(tx: Transaction, row: Uint8Array | undefined): void;
  /** Otherwise an unchanged row must meet the condition and need no correction. */
  isCheckedIfUnchanged?(): boolean;
}

/** The state that a transaction has read, without its own writes, and the state at its commit. */
export interface ReadAndCommitViews {
  readonly before: ReadView;
  readonly after: ReadView;
}

/**
 * A query in a transaction. A concurrent write to a row that it has read is a conflict only if the
 * write may change its result.
 */
export interface TrackedQuery {
  /** Whether the result may differ because another transaction has written this row. */
  affects(key: Key, states: ReadAndCommitViews): boolean;
  /**
   * The key range of the rows that determine the query's result, even if the query read other rows,
   * such as index entries, to find it.
   */
  readonly scope?: KeyRange;
  /**
   * Whether this query's rows decide which rows the transaction's other queries read. If those rows
   * were written concurrently, the commit checks each query's whole `scope` for conflicts, not just
   * the rows that it read.
   */
  readonly guidesPlans?: boolean;
}

/** A view whose reads may be checked at commit, as those of an interactive transaction are. */
export interface ConflictCheckedView extends ReadView {
  /**
   * Declares that a change to the row that get() has just returned is a conflict only if the row
   * then fails the condition `assumption`.
   */
  assume?(key: Key, assumption: RowPrecondition): void;
  /**
   * Returns a view of the same rows whose reads conflict only with writes that affect the query.
   * Its get() includes the changes of modify() but leaves them deferred. Do not use it for rows
   * that contain the commit stamp.
   */
  readonly forQuery?: ((query: TrackedQuery) => ReadView) | undefined;
  /**
   * Counts the ranges as read, and returns a view whose reads do not count. The view must be used at
   * once, and does not include the changes of modify().
   */
  forRanges?(ranges: readonly KeyRange[]): ReadView;
  /**
   * Checks the row for conflicts at commit, even if `snapshotReads` has turned such checks off. Use
   * it when a write depends on the row.
   */
  checkRow?(key: Key): void;
  /**
   * Calls `run` and checks all its reads for conflicts at commit, even if `snapshotReads` has
   * turned such checks off.
   */
  checked?<T>(run: () => T): T;
}

/** Follows an operation whose size depends on the data that it finds. */
export interface OperationObserver {
  /** Called for each read of a row that existed before the operation. */
  found(row: Key): void;
  /** Multiplies the operation's limit on writes, as far as its log record has space. */
  readonly factor: number;
}

export interface Transaction extends ConflictCheckedView {
  /**
   * The shard's time. It is constant during the operation, and never earlier than the last record.
   */
  readonly now: ShardTimeMs;
  /** Writes a row. The value is copied. */
  put(key: Key, value: Uint8Array): void;
  /**
   * Writes a row of `length` bytes and returns those bytes for the caller to fill before the
   * operation ends: a large value is then built in place instead of copied.
   */
  reserve(key: Key, length: number): Buffer;
  delete(key: Key): void;
  /**
   * Deletes every row with start <= key < end. An undefined `end` means that there is no upper
   * bound.
   */
  deleteRange(start: Key, end: Key | undefined): void;
  /**
   * Runs part of a transaction atomically. If `run` throws, its writes and hooks are discarded, and
   * earlier writes are kept. Code that continues after an error must use this. An internal error
   * fails the whole transaction even if it is caught.
   */
  savepoint<T>(run: () => T): T;
  /**
   * Adds writes that stageWrites() has prepared, in a time that does not depend on their number.
   * The operation may be undone and run again first. Only operations have this method.
   */
  applyStaged?(writes: StagedWrites): void;
  /** Calls `run` with an observer. Interactive transactions do not have this method. */
  observed?<T>(observer: OperationObserver, run: () => T): T;
  /**
   * Runs a blind write, such as incrementing a counter. An operation runs it at once. An
   * interactive transaction runs it at commit, after the read set is checked, so it never causes a
   * conflict. `heldBytes` estimates the size of the write.
   */
  atCommit(run: (tx: Transaction) => void, heldBytes?: number): void;
  /** The newest callback of atCommit() that has not run or been undone. */
  readonly lastAtCommit?: object | undefined;
  /**
   * Stores a call that runs in the second phase of a cross-shard commit, when the prepared writes
   * are applied. It is for writes that depend on that later moment, such as sequence numbers. The
   * method exists only while such a commit is being prepared. See PreparedCommitHandlers.
   */
  atFinish?(kind: string, argument: Uint8Array): void;
  /** Lets a call of atFinish() do its work in advance. A restart loses the preparation. */
  prepareFinish?(preparation: CommitPreparation): void;
  /**
   * Updates one row with a function of its current value. An interactive transaction defers this to
   * the commit, so it never causes a conflict. Reading the row earlier returns the updated value
   * and counts as an ordinary read. `heldBytes` is the memory that the function retains until the
   * commit. The function always runs once before modify() returns, and may run again later.
   */
  modify(key: Key, merge: RowMergeFunction, heldBytes?: number): void;
  /**
   * Allows the operation's writes, or `bytes` of them, on a full disk. Use it for writes that lead
   * to space being freed, such as the acknowledgement of an event.
   */
  useReserve(bytes?: number): void;
  /** The encoded size of the writes so far. Operations and transactions of clients have it. */
  readonly writtenBytes?: number;
  /** Whether an operation has written the row, not counting staged writes and those before them. */
  hasWritten?(key: Key): boolean;
  /** Raises the size limit to what the log record has left, for work that cannot be refused or split. */
  useWholeRecord?(): void;
  /**
   * Declares that the next `bytes` of writes only move existing data or mark it as removed. Like
   * deletions, they then do not count toward the size limit (removal-allowance.ts).
   */
  exempt(bytes: number): void;
  /**
   * Declares that the operation takes work from a queue, for which it adds up to `bytes`. It may
   * then add those and BOOKKEEPING_BYTES more at a quota, in a full cache and on a full disk, each
   * of which limits the total. See docs/design/limits.md.
   */
  consume(bytes: number): void;
  /**
   * Registers a hook that runs after the operation has succeeded and its writes are applied in
   * memory.
   */
  onApplied(run: () => void): void;
  /**
   * Registers a hook that restores the caller's in-memory state if the operation is undone. The
   * newest hook runs first. `redo` makes the change again, which lets a long commit pause after it
   * (pausable-operation.ts). Both may then run many times, in turn.
   *
   * Hooks with the same `subject` must each assign all of the same variables, which no other hook
   * uses. A pause then runs only the first `run` and the last `redo`, however many changes there were.
   */
  onUndone(run: () => void, redo?: () => void, subject?: object): void;
  /** Declares rows that were used without this transaction. Only a pausable operation has this. */
  dependOnRows?(keys: Iterable<Key>): void;
  /** Works like dependOnRows() for state in memory, which must still meet the condition at the end. */
  dependOn?(condition: () => boolean): void;
  /**
   * Registers a hook that runs once the operation's log record is durable. It does not run if
   * appending the record fails.
   */
  onDurable(run: () => void): void;
}
