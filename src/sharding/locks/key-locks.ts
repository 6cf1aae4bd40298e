/**
 * The key locks that cross-shard transactions hold on this shard. Transactions get their locks in
 * the order in which they requested them, and read locks do not block each other.
 *
 *   waiting ── no earlier lock conflicts ──▶ granted ── release() ──▶ released
 *
 * A transaction takes one lock on each of its shards, from the highest number down, which prevents
 * deadlocks. A single command normally takes no lock, except to queue for keys that are locked.
 *
 * A command usually releases its lock after one step, so it overtakes the transactions that
 * still wait for another transaction. Commands keep their order among themselves, and a transaction
 * that waits only for commands is not overtaken, so nothing starves. There is no cycle, because a
 * lock that cannot be overtaken waits only for locks that reached this state earlier.
 *
 * Locks are found through an index by name. A *wide* lock, on very many names or on all, is compared
 * with each request instead, so that taking and releasing it does not update the index.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import { countInSteps, finishSteps, forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { OperationTransaction } from "../../shard/operation.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import { observerOf } from "../../shard/write-overlay.ts";
import type { WantedRows } from "../../shard/write-overlay.ts";
import { LockNameCollector, rowsOfLockNames } from "./lock-names.ts";

/** A lock with more names than this is wide. */
const INDEXED_NAMES_MAX = 1_000;

export interface KeyLockRequest {
  /** The names to lock (see lock-names.ts), or undefined for all keys and ordered maps. */
  readonly names: readonly Key[] | undefined;
  readonly isWrite: boolean;
}

export const allKeysLock: KeyLockRequest = { names: undefined, isWrite: true };

export interface KeyLock extends KeyLockRequest {
  /** The same names, for lookups. */
  readonly nameSet: ReadonlySet<Key> | undefined;
  /** Resolves when the lock is granted. It is undefined if that was immediate. */
  readonly granted: Promise<void> | undefined;
  /**
   * Releases the lock, and may be called again. A lock that is still waiting stays in the queue
   * until it would be granted.
   */
  readonly release: () => void;
}

interface Entry extends KeyLock {
  readonly names: Key[] | undefined;
  readonly nameSet: Set<Key> | undefined;
  /** The number of leading names that are in the index. */
  indexedCount: number;
  granted: Promise<void> | undefined;
  grant: (() => void) | undefined;
  /**
   * The number of earlier locks that this lock waits for. `behind` has the locks that wait for it.
   */
  before: number;
  readonly behind: Entry[];
  /** The part of `before` that are not commands. */
  transactionsBefore: number;
  readonly isCommand: boolean;
  isReleased: boolean;
}

type NewEntry = Pick<Entry, "nameSet" | "isWrite"> & Partial<Pick<Entry, "isCommand">>;

export class KeyLockTable {
  readonly #entries = new Set<Entry>();
  /** The queue of locks for each name. A write lock waits for all that precede it. */
  readonly #byName = new Map<Key, Entry[]>();
  readonly #wideLocks = new Set<Entry>();
  /** The lock that the running operation holds. */
  #own: KeyLock | undefined;

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  /**
   * Returns whether no other granted lock conflicts with the request. The result is valid only in
   * this tick.
   */
  isFree(request: KeyLockRequest): boolean {
    if (this.isEmpty) return true;
    const isBlocking = (entry: Entry): boolean => {
      return entry.before === 0 && entry !== this.#own && conflict(entry, request);
    };
    const { names } = request;
    if (names === undefined) {
      for (const entry of this.#entries) if (isBlocking(entry)) return false;
      return true;
    }
    for (const entry of this.#wideLocks)
      if (isBlocking(entry) && hasAny(entry, names)) return false;
    if (this.#byName.size === 0) return true;
    return !names.some((name) => this.#byName.get(name)?.some(isBlocking));
  }

  /** Returns whether the lock has been granted and not released. */
  isHeld(lock: KeyLock): boolean {
    const entry = lock as Entry;
    return this.#entries.has(entry) && entry.before === 0;
  }

  /** `nameSet` has the request's names, if the caller has collected them. The lock takes it over. */
  take(request: KeyLockRequest, nameSet = request.names && new Set(request.names)): KeyLock {
    return this.#enqueue({ nameSet, isWrite: request.isWrite }, this.#earlier(request));
  }

  /** Works like take(), for work that needs no lock on another shard. No command overtakes it. */
  takeForCommand(request: KeyLockRequest): KeyLock {
    const { names, isWrite } = request;
    const earlier = this.#earlier(request, (entry) => !mayBeOvertaken(entry));
    const overtaken = [...earlier].filter(mayBeOvertaken);
    for (const later of overtaken) earlier.delete(later);
    const nameSet = names && new Set(names);
    const entry = this.#enqueue({ nameSet, isWrite, isCommand: true }, earlier);
    for (const later of overtaken) addWait(later, entry);
    return entry;
  }

  /** Resolves when these locks, by default all, are released. It does not delay later ones. */
  async whenReleased(locks: Iterable<KeyLock> = this.#entries): Promise<void> {
    const barrier = this.#enqueue(
      { nameSet: new Set(), isWrite: false },
      new Set(locks as Iterable<Entry>),
    );
    barrier.release();
    await barrier.granted;
  }

  #enqueue({ nameSet, isWrite, isCommand = false }: NewEntry, earlier: ReadonlySet<Entry>): Entry {
    const entry: Entry = {
      names: nameSet && [...nameSet],
      nameSet,
      indexedCount: 0,
      isWrite,
      granted: undefined,
      grant: undefined,
      before: 0,
      behind: [],
      transactionsBefore: 0,
      isCommand,
      isReleased: false,
      release: () => {
        entry.isReleased = true;
        if (entry.before === 0) this.#remove(entry);
      },
    };
    if (earlier.size > 0) entry.granted = new Promise((resolve) => (entry.grant = resolve));
    for (const each of earlier) addWait(entry, each);
    this.#entries.add(entry);
    this.#index(entry);
    return entry;
  }

  #index(entry: Entry): void {
    const { names } = entry;
    if (names === undefined || names.length > INDEXED_NAMES_MAX) this.#wideLocks.add(entry);
    else
      while (entry.indexedCount < names.length)
        insert(
          getOrCreate(this.#byName, names[entry.indexedCount++] as Key, () => []),
          entry,
        );
  }

  /** Adds names to a granted lock if that needs no waiting. Returns whether it succeeded. */
  extend(lock: KeyLock, wanted: readonly Key[]): boolean {
    const entry = lock as Entry;
    const { nameSet } = entry;
    if (nameSet === undefined) return true;
    const names = wanted.filter((name) => !nameSet.has(name));
    if (this.#earlier({ names, isWrite: entry.isWrite }).size > 0) return false;
    for (const name of new Set(names)) {
      entry.names?.push(name);
      nameSet.add(name);
    }
    if (this.#entries.has(entry)) this.#index(entry);
    return true;
  }

  /** Calls `run` as the holder of `lock`, so that the lock does not block its operations. */
  asHolder<T>(lock: KeyLock, run: () => T): T {
    const outer = this.#own;
    this.#own = lock;
    try {
      return run();
    } finally {
      this.#own = outer;
    }
  }

  /** Waits for a command's lock, calls `run`, and releases the lock as soon as `run` returns. */
  async withLock<T>(request: KeyLockRequest, run: () => T | Promise<T>): Promise<T> {
    const lock = this.takeForCommand(request);
    await lock.granted;
    try {
      return this.asHolder(lock, run);
    } finally {
      lock.release();
    }
  }

  /** Throws RowsLockedError if the operation writes keys that another transaction has locked. */
  check(operation: OperationTransaction): void {
    if (this.isEmpty || this.isFree(allKeysLock)) return;
    if (operation.staged !== undefined) {
      const locked = new LockNameCollector();
      operation.showTo(observerOf(locked, () => this.#lockedRows()));
      if (this.isFree(writeLockOf(locked))) return;
    }
    // The lock of an operation that must wait has all its names.
    const written = new LockNameCollector();
    operation.peek(written);
    this.require(writeLockOf(written));
  }

  *#lockedRows(): Iterable<WantedRows> {
    for (const entry of this.#entries)
      if (entry.before === 0 && entry !== this.#own) yield* rowsOfLockNames(entry.names);
  }

  /**
   * Throws RowsLockedError unless the keys are free. It is for synchronous operations, which cannot
   * wait; the error lets the caller rerun them under the lock.
   */
  require(request: KeyLockRequest): void {
    if (request.names?.length === 0 || this.isFree(request)) return;
    throw new RowsLockedError((run) => this.withLock(request, run));
  }

  /** Returns the conflicting locks. On each name, it goes back to the last write lock that `isAwaited`. */
  #earlier(request: KeyLockRequest, isAwaited = (_: Entry): boolean => true): Set<Entry> {
    const { names } = request;
    const all = names === undefined ? this.#entries : names.length > 0 ? this.#wideLocks : [];
    const earlier = new Set(
      [...all].filter((entry) => conflict(entry, request) && (!names || hasAny(entry, names))),
    );
    if (this.#byName.size === 0) return earlier;
    for (const name of names ?? []) {
      const queue = this.#byName.get(name) ?? [];
      for (let at = queue.length - 1; at >= 0; at--) {
        const entry = queue[at] as Entry;
        if (conflict(entry, request)) earlier.add(entry);
        // Stop at a write lock, because it already waits for all earlier locks on this name.
        if (entry.isWrite && isAwaited(entry)) break;
      }
    }
    return earlier;
  }

  #remove(first: Entry): void {
    const removed = [first];
    for (const entry of removed) {
      if (!this.#entries.delete(entry)) continue;
      this.#wideLocks.delete(entry);
      for (const name of entry.names?.slice(0, entry.indexedCount) ?? []) {
        const queue = this.#byName.get(name) as Entry[];
        if (queue.length === 1) this.#byName.delete(name);
        else queue.splice(queue.indexOf(entry), 1);
      }
      for (const next of entry.behind) {
        assert(next.before > 0, "A lock must not be granted before those that it waits for end");
        if (!entry.isCommand) next.transactionsBefore--;
        if (--next.before > 0) continue;
        next.grant?.();
        if (next.isReleased) removed.push(next);
      }
    }
  }
}

function mayBeOvertaken(entry: Entry): boolean {
  return !entry.isCommand && entry.transactionsBefore > 0;
}

function addWait(later: Entry, earlier: Entry): void {
  earlier.behind.push(later);
  later.before++;
  if (!earlier.isCommand) later.transactionsBefore++;
}

/** A command goes before the first lock that it may overtake. No such lock precedes a command. */
function insert(queue: Entry[], entry: Entry): void {
  let position = queue.length;
  if (entry.isCommand) {
    for (let at = position - 1; at >= 0 && queue[at]?.isCommand === false; at--)
      if (mayBeOvertaken(queue[at] as Entry)) position = at;
  }
  queue.splice(position, 0, entry);
}

function conflict(entry: KeyLockRequest, request: KeyLockRequest): boolean {
  return (entry.isWrite || request.isWrite) && entry.names?.length !== 0;
}

function writeLockOf({ names }: LockNameCollector): KeyLockRequest {
  return { names: names && [...names], isWrite: true };
}

function hasAny({ nameSet }: KeyLock, names: readonly Key[]): boolean {
  return nameSet === undefined || names.some((name) => nameSet.has(name));
}

/** Returns whether `lock` includes all the requested names, in a sufficient mode. */
export function lockCovers(
  lock: KeyLockRequest & Partial<KeyLock>,
  request: KeyLockRequest,
): boolean {
  return finishSteps(lockCoversInSteps(lock, request));
}

export function* lockCoversInSteps(
  lock: KeyLockRequest & Partial<KeyLock>,
  { names, isWrite }: KeyLockRequest,
): Steps<boolean> {
  if (names?.length === 0) return true;
  if (isWrite && !lock.isWrite) return false;
  if (lock.names === undefined || names === undefined) return lock.names === undefined;
  const held = lock.nameSet ?? new Set(lock.names);
  return (yield* countInSteps(names, (name) => held.has(name))) === names.length;
}

/** Returns the set for KeyLockTable.take(). */
export function* collectLockNames(names: readonly Key[]): Steps<Set<Key>> {
  const nameSet = new Set<Key>();
  yield* forEachInSteps(names, (name) => {
    nameSet.add(name);
    return name.length;
  });
  return nameSet;
}
