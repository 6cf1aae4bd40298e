/**
 * Queues the callers of blocking commands, such as BLPOP, for all key types.
 *
 * Every change to a collection writes its header row, and the shard reports all writes here. A
 * written key is marked as ready. serve() then lets its waiters retry in arrival order, each in its
 * own operation. It runs in a microtask; a caller that runs several operations in a row calls it
 * between them. When there are no waiters, writes have no overhead.
 */
import { must } from "../../base/assert.ts";
import type { Key } from "../../base/key.ts";
import { expiryFromHeader, keyTypeFromHeader } from "../../models/keys/header.ts";
import type { KeyType } from "../../models/keys/header.ts";
import { fieldRowPrefix, headerRowPrefix } from "../../models/keys/rows.ts";
import type { Keyspace } from "../../models/keys/rows.ts";
import { isNamespaceRow, namespaceModelPrefix } from "../../models/namespaces/rows.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { closedError } from "../../shard/shard-errors.ts";
import type { Shard } from "../../shard/shard.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import { rowsWithPrefix } from "../../shard/write-overlay.ts";
import type { WriteObserver } from "../../shard/write-overlay.ts";

export interface KeyWaitCondition {
  /** Resolves the keyspace, again after each namespace change. If it throws, the wait fails. */
  readonly space: () => Keyspace;
  readonly keys: readonly Key[];
  /** The expected type. A key of another type counts as missing. */
  readonly type: KeyType;
  /** How long to wait. Infinity waits forever. */
  readonly timeoutMs: number;
}

export interface KeyWaitRequest<T> extends KeyWaitCondition {
  /**
   * Retries the blocked command against the newest state, after `key` was written. Returning a
   * result or throwing ends the wait. If it returns undefined, it must not have written the key, or
   * it would be called forever. If the result is a promise, the key's other waiters are served only
   * after it has settled.
   */
  readonly attempt: (key: Key) => T | undefined;
  /** Returns a promise if attempts must be delayed, for example during a client pause. */
  readonly heldBy?: () => Promise<void> | undefined;
  /** If true, an attempt is also made when the key has been deleted. */
  readonly noticesRemoval?: boolean;
  /** If true, the keys may have been written since the caller tried them. */
  readonly isOutdated?: boolean;
  /** If an attempt finds nothing, other waiters with the same group are skipped. */
  readonly group?: string;
}

export interface KeyWaitHandle<T> {
  /**
   * The attempt's result, which may not be durable yet. It is undefined after a timeout or
   * cancel().
   */
  readonly result: Promise<T | undefined>;
  /** Ends the wait without further attempts. */
  cancel(): void;
}

export interface RemoteKeyWaitRequest
  extends KeyWaitCondition, Pick<KeyWaitRequest<unknown>, "noticesRemoval"> {
  /**
   * True if the command in the other process may remove elements. Later waiters are then served
   * only after that process has handled its notification.
   */
  readonly isWrite: boolean;
}

/** Notifies another process that a key may be ready. The promise must not reject. */
type Offer = (key: Key) => Promise<unknown>;

interface Waiter {
  readonly request: KeyWaitRequest<unknown>;
  readonly watcher: { readonly offer: Offer; readonly isWrite: boolean } | undefined;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  space: Keyspace;
  queues: readonly Queue[];
  timer: Timer | undefined;
  /** True while the waiter is blocked by a pause, an exclusive transaction or a lock. */
  isHeld: boolean;
}

interface Queue {
  readonly key: Key;
  readonly row: Key;
  readonly waiters: Set<Waiter>;
  noticesRemoval: boolean;
  /** The remote watchers that have been notified since the key was last written. */
  offered?: WeakSet<Waiter> | undefined;
  /** True while a waiter is being served by another process, or in several time slices. */
  isServing?: boolean;
  /**
   * True if the key was written again while `isServing` was set. The current pass over the waiters
   * finishes before a new one starts.
   */
  isOutdated?: boolean;
}

export class KeyWaiterRegistry {
  readonly #shard: Shard;
  readonly #clock: Clock;
  readonly #waiters = new Set<Waiter>();
  /** The wait queues, keyed by header row. */
  readonly #queues = new Map<Key, Queue>();
  readonly #ready = new Set<Queue>();
  #namespacesChanged = false;
  #isDue = false;
  #isClosed = false;

  constructor(shard: Shard, clock: Clock) {
    this.#shard = shard;
    this.#clock = clock;
  }

  /**
   * Waits for writes to the keys. Unless the request is outdated, the caller must have just tried
   * them against the newest state.
   */
  wait<T>(request: KeyWaitRequest<T>): KeyWaitHandle<T> {
    return this.#add(request, undefined);
  }

  /**
   * Holds a queue position for a waiter in another process until cancel(). It removes no elements.
   */
  watch(request: RemoteKeyWaitRequest, offer: Offer): KeyWaitHandle<unknown> {
    return this.#add({ ...request, attempt: () => undefined }, { offer, isWrite: request.isWrite });
  }

  #add<T>(request: KeyWaitRequest<T>, watcher: Waiter["watcher"]): KeyWaitHandle<T> {
    if (this.#isClosed) throw closedError();
    const space = request.space();
    let waiter!: Waiter;
    const result = new Promise((resolve, reject) => {
      const state = { queues: [], timer: undefined, isHeld: false };
      waiter = { request, watcher, resolve, reject, space, ...state };
    });
    const cancel = (): void => this.#end(waiter).resolve(undefined);
    const { timeoutMs } = request;
    if (Number.isFinite(timeoutMs)) waiter.timer = this.#clock.after(timeoutMs, cancel);
    this.#waiters.add(waiter);
    this.#enqueue(waiter);
    this.#shard.watched.listener = this.#listener;
    if (watcher !== undefined || request.isOutdated === true) this.#release(waiter);
    return { result: result as Promise<T | undefined>, cancel };
  }

  /**
   * Serves the waiters of the keys that were written. It must not be called inside an operation.
   */
  serve(): void {
    if (!this.#isDue) return;
    if (this.#namespacesChanged) this.#followNamespaces();
    // This loop also visits keys that the retried commands write, as they are appended to the set.
    for (const queue of this.#ready) {
      this.#ready.delete(queue);
      try {
        this.#serveQueue(queue);
        if (queue.isOutdated === true) this.#changed(queue);
      } catch (error) {
        for (const waiter of queue.waiters) this.#end(waiter).reject(error);
      }
    }
    this.#isDue = false;
  }

  close(): void {
    this.#isClosed = true;
    for (const waiter of this.#waiters) this.#end(waiter).reject(closedError());
  }

  readonly #listener: WriteObserver = {
    wantedRows: () => [rowsWithPrefix(namespaceModelPrefix), ...this.#queues.keys()],
    put: (row) => this.#written(row),
    delete: (row) => this.#written(row),
    deleteRange: (start, end = fieldRowPrefix) => {
      if (start >= fieldRowPrefix || end <= headerRowPrefix) return;
      for (const [row, queue] of this.#queues) if (row >= start && row < end) this.#changed(queue);
    },
  };

  #written(row: Key): void {
    if (row.startsWith(headerRowPrefix)) {
      const queue = this.#queues.get(row);
      if (queue !== undefined) this.#changed(queue);
    } else if (isNamespaceRow(row)) {
      this.#namespacesChanged = true;
      this.#schedule();
    }
  }

  #changed(queue: Queue): void {
    queue.isOutdated = queue.isServing === true;
    if (queue.isOutdated) return;
    queue.offered = undefined;
    this.#mark(queue);
  }

  #mark(queue: Queue): void {
    this.#ready.add(queue);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    void Promise.resolve().then(() => this.serve());
  }

  #serveQueue(queue: Queue): void {
    if (queue.waiters.size === 0) return;
    const exhausted = new Set<string | undefined>();
    let type = this.#typeOf(queue.row);
    for (const waiter of queue.waiters) {
      if (queue.isServing === true || (type === undefined && !queue.noticesRemoval)) return;
      const { request } = waiter;
      if (waiter.isHeld || exhausted.has(request.group)) continue;
      if (type !== request.type && request.noticesRemoval !== true) continue;
      if (waiter.watcher === undefined) this.#attempt(waiter, queue);
      else this.#offer(waiter, queue);
      if (!this.#waiters.has(waiter)) type = this.#typeOf(queue.row);
      else if (!waiter.isHeld && request.group !== undefined) exhausted.add(request.group);
    }
  }

  #offer(waiter: Waiter, queue: Queue): void {
    const { offer, isWrite } = must(waiter.watcher);
    if (queue.offered?.has(waiter) === true) return;
    (queue.offered ??= new WeakSet()).add(waiter);
    const answered = offer(queue.key);
    if (isWrite) this.#suspend(queue, answered);
  }

  #suspend(queue: Queue, until: Promise<unknown>): void {
    const resume = (): void => {
      queue.isServing = false;
      this.#mark(queue);
    };
    queue.isServing = true;
    void until.then(resume, resume);
  }

  #attempt(waiter: Waiter, queue: Queue): void {
    const { request } = waiter;
    // Delay the retry for a client pause or an exclusive transaction, but not for backpressure: a
    // retry writes little, and later commands would overtake it.
    const held = request.heldBy?.() ?? this.#shard.retryPriorities.exclusive?.ended;
    if (held !== undefined) {
      waiter.isHeld = true;
      void held.then(() => this.#release(waiter));
      return;
    }
    try {
      const result = request.attempt(queue.key);
      if (result instanceof Promise) this.#suspend(queue, result);
      if (result !== undefined) this.#end(waiter).resolve(result);
    } catch (error) {
      if (error instanceof RowsLockedError) this.#retryAfterLock(waiter, queue, error);
      else this.#end(waiter).reject(error);
    }
  }

  #retryAfterLock(waiter: Waiter, queue: Queue, locked: RowsLockedError): void {
    waiter.isHeld = true;
    const retry = async (): Promise<void> => {
      this.#release(waiter);
      const isReady = queue.waiters.has(waiter) && this.#typeOf(queue.row) === waiter.request.type;
      if (isReady) this.#attempt(waiter, queue);
    };
    locked.rerun(retry).catch((error: unknown) => this.#end(waiter).reject(error));
  }

  /** Unblocks a waiter and rechecks all its keys, whose writes it may have missed. */
  #release(waiter: Waiter): void {
    waiter.isHeld = false;
    for (const queue of waiter.queues) this.#mark(queue);
  }

  #followNamespaces(): void {
    this.#namespacesChanged = false;
    for (const waiter of this.#waiters) {
      try {
        const space = waiter.request.space();
        if (space.namespaceId === waiter.space.namespaceId) continue;
        this.#dequeue(waiter);
        waiter.space = space;
        this.#enqueue(waiter);
        for (const queue of waiter.queues) this.#mark(queue);
      } catch (error) {
        this.#end(waiter).reject(error);
      }
    }
  }

  #typeOf(row: Key): KeyType | undefined {
    const header = this.#shard.tip.get(row);
    if (header === undefined) return undefined;
    const expiry = expiryFromHeader(header);
    return expiry === 0 || expiry > this.#clock.now() ? keyTypeFromHeader(header) : undefined;
  }

  #enqueue(waiter: Waiter): void {
    waiter.queues = waiter.request.keys.map((key) => {
      const row = waiter.space.header(key);
      let queue = this.#queues.get(row);
      queue ??= { key, row, waiters: new Set(), noticesRemoval: false };
      this.#queues.set(row, queue);
      queue.waiters.add(waiter);
      queue.noticesRemoval ||= waiter.request.noticesRemoval === true;
      return queue;
    });
  }

  #dequeue(waiter: Waiter): void {
    for (const { row, waiters } of waiter.queues) {
      waiters.delete(waiter);
      if (waiters.size === 0) this.#queues.delete(row);
    }
    waiter.queues = [];
  }

  #end(waiter: Waiter): Waiter {
    waiter.timer?.cancel();
    this.#dequeue(waiter);
    this.#waiters.delete(waiter);
    if (this.#waiters.size === 0) this.#shard.watched.listener = undefined;
    return waiter;
  }
}
