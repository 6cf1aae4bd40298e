/**
 * Runs synchronous operations on keys of any shards, within a coordinator's transaction.
 *
 * An operation runs in this process, on fetched rows. If it reads a row that has not been fetched,
 * its outcome is only a *guess*. The caller may run further operations on guesses to discover more
 * missing rows, then calls fetch() and runs them again. The writes of operations that had all their
 * rows are collected, and flush() sends them to the owning shards.
 *
 * Each phase pauses through the coordinator, which keeps the locks. Only attempt() does not.
 */
import { must } from "../../base/assert.ts";
import { hashSlotOfLatin1 } from "../../base/crc16.ts";
import { shardTimeMs } from "../../base/ids.ts";
import type { WallTimeMs } from "../../base/ids.ts";
import { keyAfterPrefix, encodeKeyU32 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { pushToMapList } from "../../base/maps.ts";
import { finishSteps, forEachInSteps, mapInSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { elementCountFromHeader, writeCollectionCountAndId } from "../../models/keys/header.ts";
import {
  keyCountPrefix,
  expiryPrefix,
  headerRowPrefix,
  needsNameShortening,
  decodeExpiryRowKey,
  shortenLongName,
} from "../../models/keys/rows.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import type { OperationTransaction } from "../../shard/operation.ts";
import { exemptBytesOfMove } from "../../shard/removal-allowance.ts";
import { WriteOverlay } from "../../shard/write-overlay.ts";
import type { ReadView } from "../../store/base-tree.ts";
import {
  abortReasonLocksNeeded,
  convertUnknownOutcomeToAbort,
  abortReasonSlotsMoved,
  transactionAbortedError,
} from "../links/local-shard.ts";
import type { CrossShardCoordinator } from "../transactions/coordinator.ts";
import {
  elementsPrefixOfHeader,
  parseHeaderRowKey,
  restOfRange,
} from "../transactions/key-rows.ts";
import type { RowRequest, RowWrite } from "../transactions/key-rows.ts";
import { DryRunExecutor } from "../transactions/prepared-writes.ts";
import { elementsPrefixOfRow, FetchedRowsView } from "./fetched-rows.ts";
import { RuntimeDiscoveredLocks } from "./discovered-locks.ts";
import { DeferredSteps } from "./deferred-steps.ts";
import type { KeyStepRunner } from "./deferred-steps.ts";
import { CALL_ITEMS_MAX } from "./several-keys.ts";
import type { LockPlan } from "./several-keys.ts";

const trials = new DryRunExecutor();

export type AttemptOutcome<T> = { readonly value: T } | { readonly error: unknown };

export function unwrapOutcome<T>(outcome: AttemptOutcome<T>): T {
  if ("error" in outcome) throw outcome.error;
  return outcome.value;
}

export interface CrossShardRunOptions {
  /**
   * Returns the locks that the transaction is known to need before it runs. It is called again each
   * time the transaction restarts.
   */
  readonly plan: () => LockPlan | Promise<LockPlan>;
  /**
   * The locks that an enclosing transaction has turned out to need so far. A caller that restarts
   * that transaction itself passes them here.
   */
  readonly found?: RuntimeDiscoveredLocks | undefined;
  /** The session that the operations use. Default: the coordinator's. */
  readonly session?: Session;
}

/**
 * Calls `run` in the coordinator's open transaction, or else in a new transaction that restarts
 * when it needs more locks.
 */
export async function runInCrossShardTransaction<T>(
  coordinator: CrossShardCoordinator,
  {
    plan,
    found = new RuntimeDiscoveredLocks(),
    session = coordinator.branch.session,
  }: CrossShardRunOptions,
  run: (work: CrossShardKeyRunner) => Promise<T>,
): Promise<T> {
  const isOwn = !coordinator.isOpen;
  const once = async (): Promise<T> => {
    const work = new CrossShardKeyRunner(coordinator, session, found);
    const result = await run(work);
    await work.flush({ isLast: isOwn });
    return result;
  };
  if (!isOwn) return once();
  for (;;) {
    try {
      const planned = plan();
      const known = planned instanceof Promise ? await planned : planned;
      const whole = coordinator.inSlices(found.addToInSteps(known));
      return await (whole instanceof Promise ? await whole : whole).atomically(once);
    } catch (error) {
      if (!found.restartsAfter(error)) throw error;
    }
  }
}

export class CrossShardKeyRunner {
  readonly found: RuntimeDiscoveredLocks;
  readonly rows: FetchedRowsView;
  /** Whether moved rows count toward the size limit, because the caller can send many ahead. */
  countsMoves = false;
  readonly #coordinator: CrossShardCoordinator;
  readonly #session: Session;
  readonly #now: WallTimeMs;
  readonly #locksAllKeys: boolean;
  readonly #writes = new WriteOverlay();
  readonly #guesses = new WriteOverlay();
  readonly #view: ReadView;
  readonly #hooks: (() => void)[] = [];
  /**
   * Maps shortened keys to full keys. A row key has only the start of a long key, which does not
   * determine its hash slot.
   */
  readonly #longKeys = new Map<Key, Key>();
  /** The field rows to fetch together with each missed header row. */
  readonly #expectedFields = new Map<Key, Key[]>();
  /** The owning shard of each header row, and of each prefix of field or element rows. */
  readonly #owners = new Map<Key, number>();
  /**
   * The random seed of the next operation. It stays the same when an operation such as SPOP is
   * rerun after a fetch. Otherwise each rerun would pick other members, and need another fetch.
   */
  #seed: number;
  /** What the operations of `#writes` have declared with Transaction.consume(). */
  #consumedBytes: number | undefined;
  /** The exempt bytes of `#writes`. Each shard gets the total, because it may have all those rows. */
  #exemptBytes = 0;

  constructor(coordinator: CrossShardCoordinator, session: Session, found: RuntimeDiscoveredLocks) {
    this.found = found;
    this.rows = new FetchedRowsView(coordinator.tip);
    this.#coordinator = coordinator;
    this.#session = session;
    this.#now = session.now;
    this.#locksAllKeys = coordinator.locksAllKeys();
    this.#seed = session.random.below(2 ** 31);
    this.#view = layered(this.#guesses, layered(this.#writes, this.rows));
  }

  /**
   * Whether an operation has tried to read unfetched rows since the last fetch(), which makes its
   * outcome provisional.
   */
  get isGuessing(): boolean {
    return this.rows.hasMisses;
  }

  /** Declares the keys of the next operation, so that they are fetched together. */
  expect(keys: readonly Key[]): void {
    if (keys.length === 0) return;
    const { space } = this.#session.keys();
    for (const key of keys) {
      if (needsNameShortening(key)) this.#longKeys.set(shortenLongName(key), key);
      this.rows.get(space.header(key));
    }
  }

  /** Declares that the next operation reads these fields, which saves a fetch if the key is new. */
  expectFields(key: Key, fields: readonly Key[]): void {
    const { space } = this.#session.keys();
    const name = space.header(key);
    if (!this.rows.isMissed(name)) return;
    const prefix = space.hashFields(key);
    const rows = fields.map((field) => prefix + shortenLongName(field));
    for (const row of rows) pushToMapList(this.#expectedFields, name, row);
  }

  /**
   * Fetches rows and reruns the operation until it has all rows that it reads, and returns its
   * result. The operation may return a promise only if `runSteps` has returned one.
   */
  async complete<T>(
    keys: readonly Key[],
    operation: (runSteps: KeyStepRunner) => T | Promise<T>,
  ): Promise<T> {
    const coordinator = this.#coordinator;
    for (let done = 0; done < keys.length; done += CALL_ITEMS_MAX) {
      if (done > 0) await coordinator.pause();
      this.expect(keys.slice(done, done + CALL_ITEMS_MAX));
    }
    for (;;) {
      await this.fetch();
      const deferred = new DeferredSteps(this.#session);
      let result: T | Promise<T> | undefined;
      const steps = this.#attemptInSteps(() => void (result = operation(deferred.run)), deferred);
      const outcome = await coordinator.inSlices(steps);
      if (this.isGuessing) continue;
      if (!deferred.hasFailed) unwrapOutcome(outcome);
      deferred.resume?.();
      return result as T | Promise<T>;
    }
  }

  /** Runs an operation once on the fetched rows. If it throws, its writes are discarded. */
  attempt<T>(operation: () => T): AttemptOutcome<T> {
    return finishSteps(this.#attemptInSteps(operation));
  }

  *#attemptInSteps<T>(operation: () => T, deferred?: DeferredSteps): Steps<AttemptOutcome<T>> {
    const session = this.#session;
    const fixed = { now: this.#now, random: new SeededRandom(this.#seed) };
    const trial = trials.begin(shardTimeMs(this.#now), this.#view);
    const tx = trial.operation;
    try {
      const value = session.asTrial(tx, fixed, operation);
      const rest = deferred?.rest;
      if (rest !== undefined) {
        do yield;
        while (session.asTrial(tx, fixed, () => rest.next()).done !== true);
      }
      if (!this.isGuessing && tx.hasWrites) yield* this.#placeBodies(tx);
      const { mutations } = trial.result();
      tx.peek(this.isGuessing ? this.#guesses : this.#writes);
      if (this.isGuessing) return { value };
      this.#seed++;
      this.#exemptBytes += tx.allowance.exemptBytes;
      if (tx.consumedBytes !== undefined)
        this.#consumedBytes = (this.#consumedBytes ?? 0) + tx.consumedBytes;
      this.rows.count(mutations.reduce((sum, { length }) => sum + length, 0));
      for (const hook of tx.takeAppliedHooks()) this.#hooks.push(hook);
      for (const hook of tx.takeDurableHooks()) this.#hooks.push(hook);
      return { value };
    } catch (error) {
      return { error };
    } finally {
      trial.release();
    }
  }

  /**
   * Discards the writes that were computed from incomplete data, then locks and fetches the missing
   * rows.
   */
  async fetch(): Promise<void> {
    const { names, others, readsAhead } = this.rows.takeMisses();
    const byShard = new Map<number, RowRequest[]>();
    this.#guesses.clear();
    for (const [shard, request] of others) pushToMapList(byShard, shard, request);
    const grouped = this.#coordinator.inSlices(
      forEachInSteps(names, (name) => {
        const fields = readsAhead ? [] : (this.#expectedFields.get(name) ?? []);
        for (const shard of this.#locate(name)) {
          pushToMapList(byShard, shard, name);
          for (const field of fields) pushToMapList(byShard, shard, field);
        }
        return name.length;
      }),
    );
    if (grouped !== undefined) await grouped;
    this.#expectedFields.clear();
    await this.#onShards(byShard, (shard, requests) =>
      this.#fetchFrom(shard, requests, readsAhead),
    );
  }

  /**
   * Sends the collected writes to the shards that own the rows, as part of the transaction.
   * `isLast` means that the transaction does nothing else, so shards that were only read may
   * release their locks early.
   */
  async flush({ isLast = false } = {}): Promise<void> {
    const coordinator = this.#coordinator;
    const { found } = this;
    const byShard = new Map<number, RowWrite[]>();
    const add = (...write: RowWrite): void => {
      const shard = this.#ownerOfRow(write[0]);
      if (shard !== undefined) pushToMapList(byShard, shard, write);
    };
    const grouped = coordinator.inSlices(
      this.#writes.replayInSteps({ put: add, delete: add, deleteRange: (a, b) => add(a, must(b)) }),
    );
    if (grouped !== undefined) await grouped;
    const declared = [this.#consumedBytes, this.countsMoves ? 0 : this.#exemptBytes] as const;
    this.#exemptBytes = 0;
    this.#consumedBytes = undefined;
    this.#writes.clear();
    this.rows.clear();
    coordinator.afterCommit(this.#hooks.splice(0));
    const sent = this.#onShards(byShard, async (shard, writes) => {
      const use = { ...this.#use(shard), isWrite: true };
      for (let done = 0; done < writes.length; done += CALL_ITEMS_MAX) {
        if (done > 0) await coordinator.pause();
        const part = writes.slice(done, done + CALL_ITEMS_MAX);
        await coordinator.operate(use, "writeRows", part, ...(done === 0 ? declared : []));
      }
    });
    const usesOtherData = found.usesMeta || found.topics !== undefined || found.maps.size > 0;
    const knowsWriters = isLast && !usesOtherData && !found.usesAllKeys;
    const left = knowsWriters && byShard.size === 1 ? [coordinator.releaseReaders(byShard)] : [];
    await allSettledOrThrow([sent, ...left]);
  }

  /**
   * Returns the shards that may have the key whose header row is `name`. If the full key is known,
   * it also records the key's owner and that the key must be locked.
   */
  #locate(name: Key): readonly number[] {
    const { map } = this.#coordinator;
    const { tail } = parseHeaderRowKey(name);
    const key = needsNameShortening(tail) ? this.#longKeys.get(tail) : tail;
    if (key === undefined) return map.shards;
    const slot = hashSlotOfLatin1(key);
    const owner = map.ownerOf(slot);
    const source = map.sourceOf(slot);
    // A restart fetches the listed keys from their former shards, even if it locks all keys.
    if (source !== undefined || !this.#locksAllKeys) this.found.keys.set(name, key);
    this.#owners.set(name, owner);
    return source === undefined ? [owner] : [owner, source];
  }

  /** Fetches the rows in several calls. It appends the rest of each long range to `all`. */
  async #fetchFrom(shard: number, all: RowRequest[], readsAhead: boolean): Promise<void> {
    const coordinator = this.#coordinator;
    await coordinator.join(shard);
    const locksAllKeys = coordinator.locksAllKeys([shard]);
    const how = { readsAhead, locksAllKeys, rowsMax: CALL_ITEMS_MAX };
    for (let done = 0; done < all.length;) {
      if (done > 0) await coordinator.pause();
      const requests = all.slice(done, done + CALL_ITEMS_MAX);
      const further = locksAllKeys ? [] : requests.filter(isHeaderRow);
      const use = { ...this.#use(shard), isWrite: false, further };
      const answers = await coordinator.operate(use, "readRows", requests, how);
      for (const [at, answer] of answers.entries()) {
        const request = requests[at] as RowRequest;
        if (isHeaderRow(request) && answer[0] !== undefined) this.#foundOn(shard, request);
        this.rows.add(shard, request, answer);
        const rest = restOfRange(request, answer, how.rowsMax);
        if (rest !== undefined) all.push(rest);
      }
      done += answers.length;
    }
  }

  /**
   * Records the shard on which a key was found. Aborts the transaction if the key is still on its
   * former shard, because it cannot move while this transaction holds it.
   */
  #foundOn(shard: number, name: Key): void {
    const owner = this.#owners.get(name) ?? shard;
    this.#owners.set(name, owner);
    if (owner === shard) return;
    if (this.#coordinator.isLocked) throw transactionAbortedError(abortReasonLocksNeeded);
    // Start moving the key to its new shard, so that the client's retry finds it there. If the move
    // fails, the retry reports the error.
    const keys = [must(this.found.keys.get(name))];
    this.#coordinator.fetch(owner, parseHeaderRowKey(name).namespaceId, keys).catch(() => {});
    throw transactionAbortedError(abortReasonSlotsMoved);
  }

  /**
   * Assigns the rows of each written collection to the shard of its header. RENAME leaves the rows
   * under the collection's id, so they are copied to a new id if the new name is on another shard.
   */
  *#placeBodies(tx: OperationTransaction): Steps<void> {
    const headers = new Map<Key, Uint8Array>();
    const put = (row: Key, value: Uint8Array) => void (isHeaderRow(row) && headers.set(row, value));
    tx.peek({ put, delete: () => {}, deleteRange: () => {} });
    const meter = new StepMeter();
    for (const [name, header] of headers) {
      if (meter.add(0)) yield;
      if (!this.#owners.has(name)) this.#locate(name);
      const prefix = elementsPrefixOfHeader(name, header);
      const owner = must(this.#owners.get(name));
      if (prefix === undefined) continue;
      if ((this.#ownerOfRow(prefix) ?? owner) === owner) {
        this.#owners.set(prefix, owner);
        continue;
      }
      const copy = Buffer.from(header);
      writeCollectionCountAndId(
        copy,
        elementCountFromHeader(header),
        this.#session.keys().watcher.newId(),
      );
      const target = must(elementsPrefixOfHeader(name, copy));
      const end = keyAfterPrefix(prefix);
      this.#owners.set(target, owner);
      // Read all rows first, because the scan may throw for a missing one.
      const rows = yield* mapInSteps(tx.range(prefix, end), (row) => row);
      yield* forEachInSteps(rows, ([row, value]) => {
        tx.exempt(exemptBytesOfMove(row, value));
        tx.put(target + row.slice(prefix.length), value);
        tx.consume(row.length + value.length);
        return value.length;
      });
      tx.deleteRange(prefix, end);
      tx.put(name, copy);
    }
  }

  /**
   * Returns the shard of a row, or undefined for key counts and for rows of a collection that never
   * got a header.
   */
  #ownerOfRow(row: Key): number | undefined {
    if (row.startsWith(keyCountPrefix)) return undefined;
    const prefix = elementsPrefixOfRow(row);
    if (prefix !== undefined) return this.rows.shardOf(prefix) ?? this.#owners.get(prefix);
    if (!row.startsWith(expiryPrefix)) return must(this.#owners.get(row));
    const { namespaceId, tail } = decodeExpiryRowKey(row);
    return must(this.#owners.get(headerRowPrefix + encodeKeyU32(namespaceId) + tail));
  }

  #use(shard: number) {
    return { shard, namespace: this.#session.namespaceName, keys: [] };
  }

  /**
   * Calls `part` for each shard. A failure aborts the transaction, because the other shards may
   * have succeeded.
   */
  async #onShards<Item>(
    byShard: ReadonlyMap<number, Item>,
    part: (shard: number, item: Item) => Promise<void>,
  ): Promise<void> {
    const parts = Array.from(byShard, ([shard, item]) => part(shard, item));
    await allSettledOrThrow(parts).catch((error: unknown) =>
      this.#coordinator.fail(convertUnknownOutcomeToAbort(error)),
    );
  }
}

function isHeaderRow(request: RowRequest): request is Key {
  return typeof request === "string" && request.startsWith(headerRowPrefix);
}

/**
 * Returns a live view of `overlay` on top of `below`, which includes later writes to the overlay.
 */
function layered(overlay: WriteOverlay, below: ReadView): ReadView {
  return {
    get: (row) => {
      const own = overlay.lookup(row);
      return own === undefined ? below.get(row) : (own ?? undefined);
    },
    range: (start, end, options) => overlay.overRange(below, start, end).range(start, end, options),
  };
}
