/**
 * The transactions of one client over all shards, by two-phase commit.
 *
 *   1. All of its shards but the lowest *prepare*: they lock its keys, check what it has read, and
 *      store what it writes.
 *   2. The lowest *decides*: it commits its own part, with a row that says so. From then on the
 *      transaction is committed, whatever process ends.
 *   3. The others *finish*. The client is answered then.
 *
 * The coordinator stores nothing: a shard that does not hear from it asks the decider. Points
 * and namespaces are never prepared: they are written on the meta shard, which is the lowest.
 *
 * A transaction that has used one shard commits there as if there were no others. One that only
 * reads is checked on each, unless it has one snapshot of all (consistent-snapshots.ts).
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

/** How often shards hear that a transaction is not idle. */
const KEEP_ALIVE_MS = 250;
const trials = new Trials();

export interface CoordinatorHost extends OwnShard {
  readonly branches: Branches;
  readonly snapshots: ConsistentSnapshots;
  /** Whether any documents are outside of the meta shard. */
  hasSpreadDocuments(): boolean;
  /** Not used before by any process. */
  newId(): string;
  newClient(): number;
}

/** What an operation is about. */
export interface KeysUse {
  readonly shard: number;
  readonly namespace: string;
  /** Undefined: all of the shard. */
  readonly keys: readonly Key[] | undefined;
  readonly entries?: Entries;
  readonly further?: readonly Key[];
  readonly isWrite: boolean;
}

export interface LockOptions extends Pick<BeginRequest, "purpose"> {
  readonly map: Placement;
  /** All other writes to the meta shard and the claimed ones wait, as for BEGIN EXCLUSIVE. */
  readonly holdsMeta?: boolean;
  /** The shards on which it uses documents or events. They must have locks, if only empty ones. */
  readonly claimed?: readonly number[];
  /** By shard: see BeginRequest.names. */
  readonly names?: ReadonlyMap<number, StoredArea>;
}

/** Changes that go to their shards only when the transaction commits. */
export interface Deferred {
  committing(commit: () => Promise<Committed>): Promise<Committed>;
}

interface Open {
  readonly id: string;
  readonly map: Placement;
  /** It has held its locks from the beginning. */
  readonly isLocked: boolean;
  /** The shards on which it has begun, each with its link of then. */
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
  /** Its number in this process. */
  readonly client: number;
  /** On the shard of this process. */
  readonly branch: Branch;
  readonly #host: CoordinatorHost;
  readonly #service: Service<BranchCalls>;
  /** Those on which it may have a branch. */
  readonly #reached = new Set<number>();
  #open: Open | undefined;
  /** Where the last transaction met a conflict: the next one waits for its turn there. */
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

  /** That of the transaction, which keeps it to its end. */
  get map(): Placement {
    return this.#open?.map ?? this.#host.routes.map;
  }

  get transactionId(): string | undefined {
    return this.#open?.id;
  }

  get isOpen(): boolean {
    return this.#open !== undefined;
  }

  /** It has held its locks from the beginning. */
  get isLocked(): boolean {
    return this.#open?.isLocked === true;
  }

  /** Its snapshots show all shards at the same moment. */
  get isAligned(): boolean {
    return this.#open?.isAligned === true;
  }

  /** Why the transaction cannot go on, if so. */
  get failure(): unknown {
    return this.#open && (this.#open.failure ?? this.branch.session.transaction?.endedBy);
  }

  /** They end with the transaction. */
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

  /** The shard of a namespace's ordered map. Any shard can say that there is no such namespace. */
  ownerOfMap(namespace: string): number {
    const id = this.idOf(namespace);
    return id === undefined ? this.#host.links.own : this.map.ownerOfMap(id);
  }

  /** Undefined: there is no such namespace. */
  idOf(namespace: string): number | undefined {
    return orUndefined(() => this.branch.session.findNamespace(namespace).id);
  }

  /** To be called before anything is sent to a branch. */
  reach(shard: number): void {
    if (this.#isClosed) throw voided("its client has disconnected");
    this.#reached.add(shard);
  }

  /** Makes a shard part of the transaction, if there is one. Throws why that has ended. */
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

  /** Ends the transaction because of something that it cannot go on after, and throws that. */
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
   * Begins on all shards, so that its reads show the time of now on each. Aligning the snapshots
   * costs a round trip. Queries need it: they read too much to pass a check beside busy writers.
   */
  begin(wantsExclusive = false, aligns = this.#host.hasSpreadDocuments()): Promise<void> {
    const { links, routes, snapshots } = this.#host;
    return routes.pass(async () => {
      for (const shard of routes.map.shards) await links.whenUp(shard);
      const open = this.#start(routes.map, false);
      const all = new Set([...open.map.shards, links.own].toSorted((a, b) => b - a));
      const shards = [...all].filter((shard) => links.to(shard) !== undefined);
      // Keys that have not arrived could not be fetched.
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
   * Begins a transaction whose keys are known, by shard. Resolves when all are locked; for an EXEC
   * with whether one that the client watches has changed. Keys that move must have been fetched.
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

  /** Adds a shard to a transaction that began with lock(). It has no keys there yet. */
  async join(shard: number): Promise<void> {
    const open = this.#open;
    const { links, routes } = this.#host;
    if (open?.isLocked !== true || open.links.has(shard)) return;
    // It must not wait for a shard while it holds locks.
    if (links.whenUp(shard) !== undefined || open.map !== routes.map) throw voided(locksNeeded);
    await this.#beginOn(open, shard, { lock: { names: [], isWrite: open.hasWriteLocks } });
  }

  /**
   * Checks and ends the parts on all other shards, which were only read. That is serializable once
   * the transaction holds all its locks, and lets a single writer commit without preparing.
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

  /** Runs an operation on the shard of this process, and forgets what it writes. */
  tryOut(change: (tx: Transaction) => void): void {
    const { now, tip } = this.#host.shard;
    trials.run(now, tip, change);
  }

  /** See BranchCalls.assume(). */
  async assume(namespaces: readonly AssumedNamespace[]): Promise<void> {
    this.use(META, true);
    await this.#service.call(META, "assume", this.client, namespaces);
  }

  /** Resolves when keys of slots that move are with their owner. */
  async fetch(shard: number, namespaceId: number, keys: readonly Key[]): Promise<void> {
    await this.#host.links.whenUp(shard);
    await this.#service.call(shard, "fetch", namespaceId, keys, this.map.version);
  }

  /** The same for an ordered map. */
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

  /** The same, with what has run at commit. Rejects with `isAnswerLost` if nobody knows yet. */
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

  /** Only waits until what it has read is durable. */
  async #endReading(open: Open, shards: readonly number[]): Promise<Committed> {
    const ends = shards.map((shard) => {
      const call = this.#service.call(shard, "commit", this.client, { isAligned: true });
      return this.#ending(open, shard, call);
    });
    await Promise.all(ends).catch((error: unknown) => Promise.reject(notDone(error)));
    return { place: undefined, results: [] };
  }

  /** A shard that does not get the outcome asks for it, so only a failed assertion is an error. */
  async #finish({ id }: Open, shards: readonly number[], isCommitted: boolean | undefined) {
    const calls = shards.map((shard) => this.#service.call(shard, "finish", id, isCommitted));
    for (const outcome of await Promise.allSettled(calls)) {
      if (outcome.status === "rejected" && isBug(outcome.reason)) throw outcome.reason;
    }
  }

  /** Locks that are taken only now must be taken in order. Resolves with the best stamp. */
  async #prepare(open: Open, shards: readonly number[], decider: number) {
    const stamps: (ClaimedStamp | undefined)[] = [];
    let preparedCount = 0;
    const prepare = async (shard: number): Promise<void> => {
      // The decider locks last. Any other order than from the highest shard down can deadlock.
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

  /** The next shard need not wait for this one's disk. False: it has failed to prepare. */
  async #holdsLocks(shard: number, prepared: Promise<void>): Promise<boolean> {
    const isPrepared = prepared.then(
      () => true,
      () => false,
    );
    if (this.#host.links.olderNode !== undefined) return isPrepared;
    const asked = this.#service.call(shard, "holdsLocks", this.client);
    return (await asked.catch(() => false)) || isPrepared;
  }

  /** A call after which the branch has no transaction, whatever the answer. */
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

  /** The client is gone. */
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

/** Before the decision, a lost answer is one of a transaction that will not commit. */
export function notDone(error: unknown): unknown {
  return isAnswerLost(error) ? voided(processGone) : error;
}
