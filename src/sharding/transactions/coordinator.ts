/**
 * Runs one client's transactions across shards, with two-phase commit.
 *
 *   1. All of the transaction's shards but the lowest *prepare*: they lock its keys, validate its
 *      reads, and store its writes.
 *   2. The lowest shard, the *commit-point shard*, commits its own part together with a decision
 *      row. From then on the transaction is committed, whichever process crashes.
 *   3. The other shards *finish* by applying the writes. The client then gets its reply.
 *
 * The coordinator stores nothing: a shard that gets no outcome from it asks the commit-point shard.
 * Points and namespaces are never prepared, because they are written on the meta shard, which is
 * the lowest.
 *
 * A transaction that has used one shard commits there directly. A read-only transaction is
 * validated on each shard, unless it has a consistent snapshot (consistent-snapshots.ts).
 */
import { assert } from "../../base/assert.ts";
import { keySlot } from "../../base/crc16.ts";
import { isCronosError, toCronosError } from "../../base/errors.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { orUndefined } from "../../base/or-undefined.ts";
import { outcomeOf } from "../../base/outcome.ts";
import { shardDown } from "../../cluster/links.ts";
import type { Service } from "../../cluster/links.ts";
import { META } from "../../cluster/slot-map.ts";
import type { CommitOutcome } from "../../models/commits/commit-tokens.ts";
import type { CommitPlace } from "../../shard/interactive-host.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { isBug } from "../../shard/operation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { StoredArea } from "../../shard/turns.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { allEnded } from "../../engine/common/all-ended.ts";
import type { AssumedNamespace } from "../../engine/keys/assumed-namespace.ts";
import type { Session, Transactions } from "../../engine/sessions/session.ts";
import type { BeginRequest, Branch, ClaimedStamp, Committed } from "./branch.ts";
import type { BranchCalls, Branches } from "./branches.ts";
import type { ConsistentSnapshots } from "./consistent-snapshots.ts";
import type { LockRequest } from "./key-locks.ts";
import type { ArgumentsOf, KeyOperation, ResultOf } from "./key-operations.ts";
import type { Entries } from "./lock-names.ts";
import { locksNeeded, notRun, processGone, slotsMoved, voided } from "../links/own-shard.ts";
import type { OwnShard } from "../links/own-shard.ts";
import type { Placement } from "../../engine/layout/placement.ts";
import { Trials } from "./prepared-writes.ts";

/** The minimum interval between keep-alive messages to the shards of an active transaction. */
const KEEP_ALIVE_MS = 250;
const trials = new Trials();

export interface CoordinatorHost extends OwnShard {
  readonly branches: Branches;
  readonly snapshots: ConsistentSnapshots;
  /** Whether any documents are outside of the meta shard. */
  hasSpreadDocuments(): boolean;
  /** Returns an id that no process has used before. */
  newId(): string;
  newClient(): number;
}

/** The shard, keys and ordered map entries that an operation uses. */
export interface KeysUse {
  readonly shard: number;
  readonly namespace: string;
  /** The keys, or undefined for all keys of the shard. */
  readonly keys: readonly Key[] | undefined;
  readonly entries?: Entries;
  readonly further?: readonly Key[];
  readonly isWrite: boolean;
}

export interface LockOptions extends Pick<BeginRequest, "purpose"> {
  readonly map: Placement;
  /**
   * Whether to block all other writes on the meta shard and the `claimed` shards, as BEGIN
   * EXCLUSIVE does.
   */
  readonly holdsMeta?: boolean;
  /**
   * The shards on which the transaction uses documents or events. Each needs a lock request, which
   * may be empty.
   */
  readonly claimed?: readonly number[];
  /** The names to claim on each shard. See BeginRequest.names. */
  readonly names?: ReadonlyMap<number, StoredArea>;
}

/** Changes that go to their shards only when the transaction commits. */
export interface Deferred {
  committing(commit: () => Promise<Committed>): Promise<Committed>;
}

interface Open {
  readonly id: string;
  readonly map: Placement;
  /** Whether the transaction took its locks when it began. */
  readonly isLocked: boolean;
  /** The shards with an open branch, each with the link on which the branch began. */
  readonly links: Map<number, object | undefined>;
  readonly used: Set<number>;
  isAligned: boolean;
  hasWrites: boolean;
  hasWriteLocks: boolean;
  failure: unknown;
  readonly hooks: (() => void)[];
  deferred?: Deferred;
  keptAliveAt: number;
}

export class Coordinator implements Transactions {
  /** The coordinator's id within this process. */
  readonly client: number;
  /** The client's branch on the local shard. */
  readonly branch: Branch;
  readonly #host: CoordinatorHost;
  readonly #service: Service<BranchCalls>;
  /** The shards on which the client may have a branch. */
  readonly #reached = new Set<number>();
  #open: Open | undefined;
  /**
   * The shards on which the last transaction had a conflict. The next transaction waits for retry
   * priority there.
   */
  readonly #failedAt = new Set<number>();
  #isClosed = false;

  constructor(host: CoordinatorHost, session: Session) {
    this.#host = host;
    this.#service = host.branches.service;
    this.client = host.newClient();
    this.branch = host.branches.of(host.links.own, this.client, session);
    this.#reached.add(host.links.own);
    this.branch.onEnlist = (id, shard, isWrite) => {
      if (this.#open?.id !== id) throw voided("its client has disconnected");
      this.use(shard, isWrite);
    };
  }

  /** The slot map with which the open transaction began, or else the current slot map. */
  get map(): Placement {
    return this.#open?.map ?? this.#host.routes.map;
  }

  get transactionId(): string | undefined {
    return this.#open?.id;
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /** Whether the open transaction took its locks when it began. */
  get isLocked(): boolean {
    return this.#open?.isLocked === true;
  }

  /** Whether the open transaction has a consistent snapshot of all shards. */
  get isAligned(): boolean {
    return this.#open?.isAligned === true;
  }

  /** The error that has aborted the open transaction, if any. */
  get failure(): unknown {
    return this.#open && (this.#open.failure ?? this.branch.session.transaction?.endedBy);
  }

  /** The changes that the open transaction sends at commit. */
  get deferred(): Deferred | undefined {
    return this.#open?.deferred;
  }

  defer(changes: Deferred): void {
    if (this.#open === undefined) throw voided("its client has disconnected");
    this.#open.deferred = changes;
  }

  afterCommit(hooks: readonly (() => void)[]): void {
    for (const hook of hooks) this.#open?.hooks.push(hook);
  }

  ownerOf(key: Key): number {
    return this.map.ownerOf(keySlot(keyToBytes(key)));
  }

  /**
   * Returns the shard of a namespace's ordered map. An unknown namespace maps to the local shard,
   * which reports the error.
   */
  ownerOfMap(namespace: string): number {
    const id = this.idOf(namespace);
    return id === undefined ? this.#host.links.own : this.map.ownerOfMap(id);
  }

  /** Returns a namespace's id, or undefined if it does not exist. */
  idOf(namespace: string): number | undefined {
    return orUndefined(() => this.branch.session.findNamespace(namespace).id);
  }

  /**
   * Records that close() must close a branch on this shard. Must be called before anything is sent
   * to the branch.
   */
  reach(shard: number): void {
    if (this.#isClosed) throw voided("its client has disconnected");
    this.#reached.add(shard);
  }

  /**
   * Adds a shard to the open transaction, if there is one. Throws if the transaction has been
   * aborted.
   */
  use(shard: number, isWrite: boolean): void {
    this.reach(shard);
    const open = this.#open;
    if (open === undefined) return;
    const { links, routes, clock } = this.#host;
    if (this.failure !== undefined) throw this.failure;
    if (!this.#isIntact(open, shard)) this.fail(voided(`shard ${shard} was not running`));
    if (!open.isLocked && open.map.version !== routes.map.version) this.fail(voided(slotsMoved));
    open.used.add(shard);
    open.hasWrites ||= isWrite;
    const now = clock.monotonic();
    if (now - open.keptAliveAt < KEEP_ALIVE_MS) return;
    open.keptAliveAt = now;
    for (const each of open.links.keys()) {
      if (links.to(each) !== undefined) this.#service.tell(each, "keepAlive", this.client);
    }
  }

  /** Aborts the transaction with `error`, and throws the error. */
  fail(error: unknown): never {
    if (this.#open !== undefined) this.#open.failure ??= error;
    this.branch.session.transaction?.end(toCronosError(error));
    throw error;
  }

  async operate<Name extends KeyOperation>(
    { shard, ...use }: KeysUse,
    name: Name,
    ...args: ArgumentsOf<Name>
  ): Promise<ResultOf<Name>> {
    const starting = this.isOpen ? undefined : this.#host.links.whenUp(shard);
    if (starting !== undefined) await starting;
    this.use(shard, use.isWrite);
    const { assumed } = this.branch.session;
    const transaction = this.transactionId;
    const request = { ...use, assumed, transaction, version: this.map.version, name, args };
    return (await this.#service.call(shard, "operate", this.client, request)) as ResultOf<Name>;
  }

  /**
   * Begins an interactive transaction with a snapshot on every shard. `aligns` makes the snapshots
   * consistent, which costs a round trip. Document queries need that, because they read too much to
   * pass validation while others write.
   */
  begin(wantsExclusive = false, aligns = this.#host.hasSpreadDocuments()): Promise<void> {
    const { links, routes, snapshots } = this.#host;
    return routes.pass(async () => {
      for (const shard of routes.map.shards) await links.whenUp(shard);
      const open = this.#start(routes.map, false);
      const all = new Set([...open.map.shards, links.own].toSorted((a, b) => b - a));
      const shards = [...all].filter((shard) => links.to(shard) !== undefined);
      // While slots move, an exclusive lock would block the fetching of keys from their former
      // shards.
      const isExclusive = wantsExclusive && !open.map.isMoving;
      const first = isExclusive ? shards : shards.filter((shard) => this.#failedAt.has(shard));
      this.#failedAt.clear();
      await this.#orRollBack(open, async () => {
        for (const shard of first) await this.#beginOn(open, shard, { isExclusive });
        const others = shards.filter((shard) => !first.includes(shard));
        await Promise.all(others.map((shard) => this.#beginOn(open, shard, {})));
        if (aligns && !isExclusive) open.isAligned = await snapshots.align(open.id, shards);
      });
    });
  }

  /**
   * Begins a transaction whose keys are known, and locks them shard by shard. For an EXEC, it
   * returns whether a watched key has changed. Keys of moving slots must already have been fetched.
   */
  async lock(
    locks: ReadonlyMap<number, LockRequest>,
    { map, purpose, holdsMeta = false, claimed = [], names }: LockOptions,
  ): Promise<boolean> {
    const open = this.#start(map, true);
    open.hasWriteLocks = [...locks.values()].some(({ isWrite }) => isWrite);
    const shards = [...locks.keys()].sort((a, b) => b - a);
    let hasChanged = false;
    await this.#orRollBack(open, async () => {
      for (const shard of shards) await this.#host.links.whenUp(shard);
      for (const shard of shards) {
        const claimsAll = shard !== META && claimed.includes(shard);
        const isExclusive = holdsMeta && (shard === META || claimsAll);
        const how = { lock: locks.get(shard), purpose, isExclusive, names: names?.get(shard) };
        hasChanged ||= await this.#beginOn(open, shard, { ...how, claimsAll });
        if (hasChanged) return;
        open.used.add(shard);
      }
    });
    return hasChanged;
  }

  /** Adds a shard, with an empty lock, to a transaction that began with lock(). */
  async join(shard: number): Promise<void> {
    const open = this.#open;
    const { links, routes } = this.#host;
    if (open?.isLocked !== true || open.links.has(shard)) return;
    // The transaction must not wait for a shard while it holds locks, so it restarts.
    if (links.whenUp(shard) !== undefined || open.map !== routes.map) throw voided(locksNeeded);
    await this.#beginOn(open, shard, { lock: { names: [], isWrite: open.hasWriteLocks } });
  }

  /**
   * Validates and ends the branches on all shards except `writers`. This is serializable once the
   * transaction holds all its locks, and lets a single writer commit without preparing.
   */
  async keepOnly(writers: Pick<ReadonlySet<number>, "has">): Promise<void> {
    const open = this.#open;
    if (open === undefined) return;
    const end = async (shard: number): Promise<void> => {
      this.use(shard, false);
      open.used.delete(shard);
      const call = this.#service.call(shard, "commit", this.client, { among: "readers" });
      await this.#ending(open, shard, call);
    };
    await allEnded([...open.used].filter((shard) => !writers.has(shard)).map(end));
  }

  /** The newest state of the shard of this process. */
  get tip(): ReadView {
    return this.#host.shard.tip;
  }

  /** Runs an operation on the local shard, and discards its writes. */
  tryOut(change: (tx: Transaction) => void): void {
    const { now, tip } = this.#host.shard;
    trials.run(now, tip, change);
  }

  /** Makes the commit fail unless the namespaces get the assumed ids. See BranchCalls.assume(). */
  async assume(namespaces: readonly AssumedNamespace[]): Promise<void> {
    this.use(META, true);
    await this.#service.call(META, "assume", this.client, namespaces);
  }

  /** Makes `shard` fetch those of the keys that are still on their former shards. */
  async fetch(shard: number, namespaceId: number, keys: readonly Key[]): Promise<void> {
    await this.#host.links.whenUp(shard);
    await this.#service.call(shard, "fetch", namespaceId, keys, this.map.version);
  }

  /** Makes `shard` fetch the namespace's ordered map if it is still on its former shard. */
  async fetchMap(shard: number, namespaceId: number): Promise<void> {
    await this.#host.links.whenUp(shard);
    await this.#service.call(shard, "fetchMap", namespaceId, this.map.version);
  }

  /** Resolves when an entry of an ordered map has changed, or after close(). */
  async watch(shard: number, about: { readonly namespace: string; readonly key: Key }) {
    const request = { ...about, version: this.map.version };
    await this.#host.links.whenUp(shard);
    this.reach(shard);
    await this.#service.call(shard, "watch", this.client, request);
  }

  async commit(_own: InteractiveTransaction, token?: Key): Promise<CommitPlace | undefined> {
    return (await this.end(token)).place;
  }

  /**
   * Commits, and also returns the replies of commands that ran at commit. If the outcome is
   * unknown, the error has the detail `isAnswerLost`.
   */
  end(token?: Key): Promise<Committed> {
    return this.deferred?.committing(() => this.#end(token)) ?? this.#end(token);
  }

  async #end(token: Key | undefined): Promise<Committed> {
    const open = this.#open;
    if (open === undefined) throw voided("its client has disconnected");
    try {
      const { own } = this.#host.links;
      const { transaction } = this.branch.session;
      if (this.failure !== undefined) throw this.failure;
      if (transaction?.hasWrites === true) this.use(own, true);
      if (token !== undefined && open.hasWrites) this.use(META, true);
      const shards = [...open.used].sort((a, b) => b - a);
      const lost = shards.find((shard) => !this.#isIntact(open, shard));
      if (lost !== undefined) throw voided(`shard ${lost} was not running`);
      for (const shard of open.links.keys()) if (!open.used.has(shard)) this.#leave(open, shard);
      const committed = await this.#commit(open, shards, token);
      for (const hook of open.hooks) hook();
      // The session may still depend on writes of this shard that are no part of the transaction.
      // Their loss would turn the reply into an error, although the transaction is committed.
      if (open.hasWrites) await this.branch.session.settled()?.catch(() => {});
      return committed;
    } catch (error) {
      throw open.isLocked ? notRun(error) : error;
    } finally {
      if (this.#open === open) this.rollback();
    }
  }

  async #commit(open: Open, shards: number[], token: Key | undefined): Promise<Committed> {
    const commit = (shard: number, among?: "writers" | "readers", stamp?: ClaimedStamp) => {
      const request = { token: shard === META ? token : undefined, among, stamp };
      return this.#ending(open, shard, this.#service.call(shard, "commit", this.client, request));
    };
    if (!open.hasWrites && open.isAligned) return this.#endReading(open, shards);
    const decider = shards.pop();
    if (decider === undefined) return { place: undefined, results: [] };
    if (shards.length === 0) return commit(decider);
    if (!open.hasWrites) {
      const checks = [...shards, decider].map((shard) => commit(shard, "readers"));
      await Promise.all(checks).catch((error: unknown) => Promise.reject(notDone(error)));
      return { place: undefined, results: [] };
    }
    assert(token === undefined || decider === META, "A token must be stored with the decision");
    const finish = (isCommitted: boolean | undefined) => this.#finish(open, shards, isCommitted);
    const stamp = await this.#prepare(open, shards, decider).catch(async (error: unknown) => {
      await finish(false);
      throw notDone(error);
    });
    const committed = await commit(decider, "writers", stamp).catch(async (error: unknown) => {
      await finish(undefined);
      throw error;
    });
    await finish(true);
    return committed;
  }

  /**
   * Ends a read-only transaction with a consistent snapshot. It only waits until the data that it
   * has read is durable.
   */
  async #endReading(open: Open, shards: readonly number[]): Promise<Committed> {
    const ends = shards.map((shard) => {
      const call = this.#service.call(shard, "commit", this.client, { isAligned: true });
      return this.#ending(open, shard, call);
    });
    await Promise.all(ends).catch((error: unknown) => Promise.reject(notDone(error)));
    return { place: undefined, results: [] };
  }

  /**
   * Sends the outcome to the prepared shards. A shard that misses it asks for it, so errors other
   * than failed assertions are ignored.
   */
  async #finish({ id }: Open, shards: readonly number[], isCommitted: boolean | undefined) {
    const calls = shards.map((shard) => this.#service.call(shard, "finish", id, isCommitted));
    for (const outcome of await Promise.allSettled(calls)) {
      if (outcome.status === "rejected" && isBug(outcome.reason)) throw outcome.reason;
    }
  }

  /**
   * Prepares the shards, in order if they still have to take their locks. Returns the stamp with
   * the highest claim.
   */
  async #prepare(open: Open, shards: readonly number[], decider: number) {
    const stamps: (ClaimedStamp | undefined)[] = [];
    let preparedCount = 0;
    const prepare = async (shard: number): Promise<void> => {
      // The commit-point shard locks last. Locks must be taken from the highest shard down to avoid
      // deadlocks.
      assert(shard > decider, "The lowest shard of a transaction must decide");
      const holdsNothing = !open.isLocked && shard === shards[0];
      const call = this.#service.call(shard, "prepare", this.client, decider, holdsNothing);
      stamps[shard] = await this.#ending(open, shard, call);
      preparedCount++;
    };
    const prepares: Promise<void>[] = [];
    for (const shard of shards) {
      const prepared = prepare(shard);
      prepares.push(prepared);
      const isNextFree = open.isLocked || shard === shards.at(-1);
      if (!isNextFree && !(await this.#holdsLocks(shard, prepared))) break;
    }
    await allEnded(prepares);
    if (this.#open !== open) throw voided("its client has disconnected");
    if (!this.#isIntact(open, decider)) throw voided(`shard ${decider} was not running`);
    assert(preparedCount === shards.length, "All shards must be prepared before the decision");
    return stamps.flatMap((each) => each ?? []).sort((a, b) => b.claim - a.claim)[0];
  }

  /**
   * Waits until a preparing shard has its locks, but not for its disk. Returns false if the prepare
   * has failed.
   */
  async #holdsLocks(shard: number, prepared: Promise<void>): Promise<boolean> {
    const isPrepared = prepared.then(
      () => true,
      () => false,
    );
    if (this.#host.links.olderNode !== undefined) return isPrepared;
    const asked = this.#service.call(shard, "holdsLocks", this.client);
    return (await asked.catch(() => false)) || isPrepared;
  }

  /** Awaits a call that ends the shard's branch, whether it succeeds or fails. */
  async #ending<T>(open: Open, shard: number, call: Promise<T>): Promise<T> {
    try {
      return await call;
    } catch (error) {
      if (isCronosError(error, "CONFLICT")) this.#failedAt.add(shard);
      throw error;
    } finally {
      open.links.delete(shard);
    }
  }

  rollback(): void {
    const open = this.#open;
    this.#open = undefined;
    for (const shard of open?.links.keys() ?? []) this.#leave(open as Open, shard);
  }

  async outcomeOf(token: Key): Promise<CommitOutcome> {
    await this.#host.links.whenUp(META);
    return { stamp: await this.#service.call(META, "stampOf", token) };
  }

  /** Closes the client's branches on all shards, which rolls back any open transaction. */
  close(): void {
    this.#isClosed = true;
    this.#open = undefined;
    for (const shard of this.#reached) this.#service.tell(shard, "close", this.client);
    this.#reached.clear();
  }

  #start(map: Placement, isLocked: boolean): Open {
    this.rollback();
    const { clock } = this.#host;
    const about = { id: this.#host.newId(), map, isLocked, keptAliveAt: clock.monotonic() };
    const state = { hasWrites: false, hasWriteLocks: false, failure: undefined, hooks: [] };
    this.#open = { ...about, ...state, isAligned: false, links: new Map(), used: new Set() };
    return this.#open;
  }

  async #beginOn(
    open: Open,
    shard: number,
    how: Omit<BeginRequest, "id" | "version">,
  ): Promise<boolean> {
    this.reach(shard);
    const link = this.#host.links.to(shard);
    if (link === undefined) throw shardDown(shard);
    open.links.set(shard, link);
    const request = { ...how, id: open.id, version: open.map.version };
    return this.#service.call(shard, "begin", this.client, request);
  }

  async #orRollBack(open: Open, begin: () => Promise<void>): Promise<void> {
    try {
      await begin();
    } catch (error) {
      if (this.#open === open) this.rollback();
      throw notDone(error);
    }
  }

  #isIntact(open: Open, shard: number): boolean {
    const link = open.links.get(shard);
    return link !== undefined && link === this.#host.links.to(shard);
  }

  #leave(open: Open, shard: number): void {
    open.links.delete(shard);
    this.#service.tell(shard, "rollback", this.client);
  }
}

export function isAnswerLost(error: unknown): boolean {
  return outcomeOf(error) === "unknown";
}

/**
 * Converts an unknown outcome into an abort. This is valid only before the decision, when a lost
 * reply means that the transaction will not commit.
 */
export function notDone(error: unknown): unknown {
  return isAnswerLost(error) ? voided(processGone) : error;
}
