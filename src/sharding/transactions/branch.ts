/**
 * A *branch* is one client's session on one shard, with that shard's part of the client's
 * transaction. coordinator.ts drives it.
 *
 *   idle ── begin() ──▶ open ── prepare(), commit() or rollback() ──▶ idle
 *
 * A transaction whose keys are known in advance, such as EXEC, takes its lock in begin() and never
 * conflicts. Any other transaction is optimistic: it takes its lock at the end, and is validated
 * then.
 */
import { assert, must } from "../../base/assert.ts";
import { keySlot } from "../../base/crc16.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { META } from "../../cluster/slot-map.ts";
import type { Timer } from "../../ports/clock.ts";
import type { CommitPlace } from "../../shard/interactive-host.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { everything, TURNS_AWAITED_MAX } from "../../shard/turns.ts";
import type { Footprint, StoredArea } from "../../shard/turns.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type { Decisions } from "./decisions.ts";
import { Doubts } from "./doubts.ts";
import type { Claim } from "./held-rows.ts";
import { covers } from "./key-locks.ts";
import type { KeyLock, LockRequest } from "./key-locks.ts";
import { footprintOf, stampClaims, stripesOf } from "./lock-names.ts";
import type { Entries } from "./lock-names.ts";
import {
  locksNeeded,
  notRun,
  processGone,
  slotsMoved,
  voided,
  withoutQuotas,
} from "../links/own-shard.ts";
import type { OwnShard } from "../links/own-shard.ts";
import type { Placement } from "../../engine/layout/placement.ts";
import type { Prepared } from "./prepared.ts";
import { allDocumentRows, RowFootprint } from "./row-footprint.ts";

/** How long a branch keeps its lock without a message from the coordinator. */
const LOCK_MS_MAX = 10_000;
const allKeys: LockRequest = { names: undefined, isWrite: true };

export interface BeginRequest {
  /** The transaction's id, which is the same on all shards. */
  readonly id: string;
  /** The version of the slot map that the transaction uses. */
  readonly version: number;
  readonly lock?: LockRequest | undefined;
  readonly isExclusive?: boolean;
  /**
   * Whether to claim all documents and events along with `lock`, because the transaction may use
   * them on this shard.
   */
  readonly claimsAll?: boolean;
  /**
   * The names to claim along with `lock`. An earlier attempt passed them to hold() and found them
   * taken.
   */
  readonly names?: StoredArea | undefined;
  /**
   * The purpose of a transaction with `lock`, if it is an EXEC or moves keys to their new owner.
   */
  readonly purpose?: "exec" | "move" | undefined;
}

export interface CommitRequest {
  readonly token?: Key | undefined;
  /**
   * "writers" if other shards have prepared the transaction, and "readers" if this shard only
   * validates its reads. It is absent if no other shard takes part.
   */
  readonly among?: "writers" | "readers" | undefined;
  /** Whether the transaction is read-only and has a consistent snapshot of all shards. */
  readonly isAligned?: boolean;
  /** The stamp with the highest claim among the prepared shards. */
  readonly stamp?: ClaimedStamp | undefined;
}

/** A transaction's stamp on one shard, with its priority. See `stampClaims`. */
export interface ClaimedStamp {
  readonly bytes: Uint8Array;
  readonly claim: number;
}

export interface Committed {
  readonly place: CommitPlace | undefined;
  /** The replies of the commands that ran at commit. */
  readonly results: readonly Buffer[];
}

/** The keys and ordered map entries that a command uses. */
export interface KeyNeed {
  /** The keys in the session's namespace, or undefined for all keys. */
  readonly keys: readonly Key[] | undefined;
  /** Other numbered databases in which the command uses the same keys. */
  readonly databases?: readonly number[];
  /** The header rows to add to the lock that the transaction already holds. See found-locks.ts. */
  readonly further?: readonly Key[];
  /** The entries of the namespace's ordered map. */
  readonly entries?: Entries | undefined;
  readonly isWrite: boolean;
  /** The version of the slot map with which the command was routed. */
  readonly version: number;
}

export interface BranchHost extends OwnShard {
  readonly prepared: Prepared;
  readonly decisions: Decisions;
  /** The branches that are open, by the ids of their transactions. */
  readonly open: Map<string, Branch>;
  /**
   * Fetches keys that are still on their former shards, or returns undefined if there are none. See
   * mover.ts.
   */
  fetch(namespaceId: number, keys: readonly Key[]): Promise<void> | undefined;
  /** Fetches ordered maps that are still on their former shards. See map-mover.ts. */
  readonly maps: {
    readonly awaited: readonly number[];
    fetch(namespaceId: number): Promise<void> | undefined;
  };
}

interface Open extends Omit<BeginRequest, "lock"> {
  lock: KeyLock | undefined;
  /**
   * The documents and events that the transaction uses. The set is complete only at prepare or
   * commit. See held-rows.ts.
   */
  readonly rows: RowFootprint;
  claim: Claim | undefined;
  timer: Timer | undefined;
  /**
   * Whether slots were moving when the snapshot was taken, so that keys may arrive which it lacks.
   */
  mayMiss: boolean;
  /** The source shards whose ordered maps had not arrived when the snapshot was taken. */
  awaited: readonly number[];
  doubts: Doubts | undefined;
  /** The slot map at the time the lock was granted. */
  placement: Placement | undefined;
  /** The transaction's stamp, if it was requested before the commit. */
  stamp: Uint8Array | undefined;
  isEnding: boolean;
}

const bySession = new WeakMap<Session, Branch>();

/** Returns the branch of a session whose command was routed to this shard. */
export function branchOf(session: Session): Branch {
  return must(bySession.get(session));
}

export class Branch {
  readonly session: Session;
  /** The replies of the commands that run at commit, which commit() returns to the coordinator. */
  results: Buffer[] = [];
  /**
   * Resolves with true when the last prepare() has its locks and only waits for the disk, or with
   * false if it fails before that.
   */
  holdsLocks: Promise<boolean> | undefined;
  /** Called when the client has disconnected. */
  onClose: (() => void) | undefined;
  /** Called when this shard has aborted the transaction because slots have moved. */
  onMoved: ((id: string) => void) | undefined;
  /** Handles BranchCalls.enlist(). It is set only on the branch in the coordinator's process. */
  onEnlist: ((id: string, shard: number, isWrite: boolean) => void) | undefined;
  readonly #host: BranchHost;
  readonly #coordinator: number;
  #open: Open | undefined;
  /**
   * The rows of the last transaction, if it had a conflict. The next transaction is then a retry
   * with priority.
   */
  #failedRows: Footprint | undefined;

  constructor(host: BranchHost, session: Session, coordinator: number) {
    this.#host = host;
    this.session = session;
    this.#coordinator = coordinator;
    bySession.set(session, this);
    session.checkMap = (namespaceId) => this.#checkHasMap(namespaceId);
  }

  get transactionId(): string | undefined {
    return this.#open?.id;
  }

  /**
   * Throws if a forwarded call belongs to a transaction that has ended here. A rollback can
   * overtake a call that waits, which would then be committed alone.
   */
  checkTransaction(id: string | undefined): void {
    if (id !== undefined && id !== this.#open?.id) throw ended();
  }

  /** This shard's number, and the slot map that the branch uses. */
  get place(): { readonly own: number; readonly map: Placement } {
    const open = this.#open;
    const { routes, links } = this.#host;
    return { own: links.own, map: (open?.lock && open.placement) ?? routes.map };
  }

  /** Returns whether a command can skip admit(), because nothing is locked or moving. */
  isCalm(version: number): boolean {
    const {
      locks,
      routes: { map },
    } = this.#host;
    return locks.isEmpty && !map.isMoving && map.version === version && !this.#open?.mayMiss;
  }

  /**
   * Runs a command once its keys are on this shard and not locked by others, which is usually
   * immediately.
   */
  admit<T>(need: KeyNeed, run: () => T): T | Promise<Awaited<T>> {
    const open = this.#open;
    if (open?.lock !== undefined) {
      if (need.further !== undefined) this.#extend(open.lock, need.further, open.version);
      return run();
    }
    const { locks } = this.#host;
    this.#checkMap(need.version);
    const { space } = this.session.keys();
    const { keys } = need;
    const spaces = this.#spacesOf(need);
    const headers = keys && spaces.flatMap((each) => keys.map((key) => each.header(key)));
    const names = headers?.concat(stripesOf(space.namespaceId, need.entries));
    const lock = { names, isWrite: need.isWrite };
    const ofKeys = spaces.map((each) => keys && this.#host.fetch(each.namespaceId, keys));
    const ofMap = need.entries && this.#host.maps.fetch(space.namespaceId);
    const coming = [...ofKeys, ofMap].filter((each) => each !== undefined);
    const fetched = coming.length > 1 ? Promise.all(coming) : coming[0];
    const go = (): T => {
      this.#checkMap(need.version);
      if (open?.mayMiss === true) this.#checkSeen(headers);
      return run();
    };
    // A transaction that reads from its snapshot need not wait for locks.
    const isFree = (open !== undefined && !open.mayMiss) || locks.isFree(lock);
    if (fetched === undefined && isFree) return go();
    return Promise.resolve(fetched).then(() => locks.inTurn(lock, go)) as Promise<Awaited<T>>;
  }

  /**
   * Performs the checks of admit() for a command in a script, which cannot wait. Throws RowsLocked
   * if a key is locked, and UNAVAILABLE if a key may still be on its former shard. The `admitted`
   * keys were already fetched.
   */
  require(need: KeyNeed, admitted: readonly Key[]): void {
    const { keys, entries, isWrite } = need;
    const spaces = this.#spacesOf(need);
    const { locks, shard } = this.#host;
    const { map } = this.place;
    const { space } = this.session.keys();
    const mayBeAway = (key: Key): boolean => {
      if (map.sourceOf(keySlot(keyToBytes(key))) === undefined) return false;
      const unfetched = admitted.includes(key) ? spaces.slice(1) : spaces;
      return unfetched.some((each) => shard.tip.get(each.header(key)) === undefined);
    };
    if (map.isMoving && (keys?.some(mayBeAway) ?? true)) throw notRun(voided(locksNeeded));
    const headers = keys && spaces.flatMap((each) => keys.map((key) => each.header(key)));
    locks.require({ names: headers?.concat(stripesOf(space.namespaceId, entries)), isWrite });
  }

  /** Returns the keyspaces that a command uses, with the session's keyspace first. */
  #spacesOf({ databases = [] }: KeyNeed) {
    const keys = this.session.keys();
    return [...new Set([keys.space, ...databases.map((each) => keys.inDatabase(each).space)])];
  }

  /**
   * Begins the transaction. For an EXEC, it returns whether a key that the session watches has
   * changed.
   */
  async begin(request: BeginRequest): Promise<boolean> {
    const { routes, locks, shard } = this.#host;
    this.rollback();
    this.session.assumedPaths.clear();
    const open: Open = {
      ...request,
      lock: undefined,
      rows: new RowFootprint(request.names && { writes: request.names }),
      claim: undefined,
      timer: undefined,
      mayMiss: false,
      awaited: [],
      doubts: undefined,
      placement: undefined,
      stamp: undefined,
      isEnding: false,
    };
    // Otherwise Decisions could abort one branch, and the other could still commit.
    assert(!this.#host.open.has(open.id), "A transaction must have one branch on a shard");
    this.#open = open;
    this.#host.open.set(open.id, this);
    await routes.reached(open.version);
    this.#stillOpen(open);
    const wanted = request.isExclusive === true ? allKeys : request.lock;
    open.lock = wanted && locks.take(wanted);
    await open.lock?.granted;
    this.#stillOpen(open);
    // Claim now, because waiting here later, with locks on lower shards, could deadlock.
    if (open.claimsAll === true || open.isExclusive === true) await this.#claim(open, everything);
    else if (open.names !== undefined) await this.#claim(open, open.rows);
    routes.check(open.version);
    open.placement = routes.map;
    this.keepAlive();
    if (request.lock === undefined || request.isExclusive === true) {
      await this.#beginInteractive(open);
    } else {
      const transaction = shard.begin();
      this.session.useTransaction(transaction);
      transaction.earlyStamp = () => (open.stamp ??= shard.stamps.next());
    }
    return open.purpose === "exec" && this.session.watchedChanged();
  }

  async #beginInteractive(open: Open): Promise<void> {
    const { routes, shard } = this.#host;
    open.mayMiss = routes.map.isMoving;
    open.awaited = this.#host.maps.awaited;
    open.doubts = new Doubts(this.#host, this.#host.prepared);
    await this.session.begin(open.isExclusive);
    const { transaction } = this.session;
    if (this.#open === undefined && transaction !== undefined) this.session.rollback(transaction);
    this.#stillOpen(open);
    transaction?.checkAtCommit(() => this.#checkMap(open.version, open));
    if (open.isExclusive !== true) return this.#awaitPredecessor(open);
    // An exclusive transaction that times out loses its lock, and continues optimistically.
    void shard.turns.exclusive?.ended.then(() => open.isEnding || this.#unlock(open));
  }

  /**
   * Makes a retry wait for prepared transactions on its rows, and then renews its snapshot. The
   * preceding retry gives up its priority when it prepares, before its writes are visible.
   */
  async #awaitPredecessor(open: Open): Promise<void> {
    const rows = this.#failedRows;
    const { held } = this.#host;
    this.#failedRows = undefined;
    if (rows === undefined || held.isFree(rows)) return;
    await held.whenFree(rows, () => this.#open === open && this.renewSnapshot());
    this.#stillOpen(open);
  }

  /**
   * Replaces the snapshot with the current state (see consistent-snapshots.ts). Returns undefined
   * if the transaction has ended or has already used its snapshot.
   */
  renewSnapshot(): InteractiveTransaction | undefined {
    const open = this.#open;
    const { transaction } = this.session;
    if (open === undefined || transaction?.snapshot.renew() !== true) return undefined;
    open.doubts = new Doubts(this.#host, this.#host.prepared);
    return transaction;
  }

  /**
   * Adds a lock name or range. Other transactions that use it wait while this transaction is
   * prepared.
   */
  hold(name: Key, end?: Key): void {
    if (end === undefined) this.#open?.rows.writes.put(name);
    else this.#open?.rows.writes.deleteRange(name, end);
  }

  /**
   * Claims the names passed to hold() without waiting, because a transaction that has key locks
   * could deadlock. Returns the names if they are not free; the transaction must then restart and
   * claim them in begin().
   */
  tryClaim(): StoredArea | undefined {
    const open = must(this.#open);
    const { held } = this.#host;
    const queued = open.claim ? undefined : (open.claim = held.claim(open.rows)).granted;
    queued?.catch(() => {});
    const isFree = queued === undefined && held.isFree(open.rows) && !held.isClaimed(open.rows);
    return isFree ? undefined : open.rows.writes.toJSON();
  }

  /** Resets the idle timeouts, because the client is active, possibly on another shard. */
  keepAlive(): void {
    const { transaction } = this.session;
    if (transaction?.endedBy === undefined) transaction?.savepoint(() => {});
    const open = this.#open;
    if (open?.lock === undefined) return;
    open.timer?.cancel();
    open.timer = this.#host.clock.after(LOCK_MS_MAX, () => {
      this.session.transaction?.end(voided("it held its keys for too long"));
      if (!open.isEnding) this.#unlock(open);
    });
  }

  /** Runs operations outside of the transaction, on keys that the transaction has locked. */
  whileLocked<T>(run: () => T): T {
    const lock = this.#open?.lock;
    if (lock === undefined) throw voided("it held its keys for too long");
    this.keepAlive();
    return this.#host.locks.as(lock, run);
  }

  /**
   * Prepares the transaction, which promises to commit if the commit-point shard `decider` does.
   * Rejects with CONFLICT if validation fails. It yields to retries with priority only if it
   * `holdsNothing` on any shard, because they may need its locks.
   */
  prepare(decider: number, holdsNothing = false): Promise<ClaimedStamp | undefined> {
    let report!: (holdsLocks: boolean) => void;
    this.holdsLocks = new Promise((resolve) => (report = resolve));
    return this.#prepare(decider, holdsNothing, () => report(true)).finally(() => report(false));
  }

  async #prepare(decider: number, holdsNothing: boolean, onLocked: () => void) {
    const { open: own, transaction } = this.#ending();
    for (let left = holdsNothing && !own.lock ? TURNS_AWAITED_MAX : 0; left > 0; left--) {
      const turn = transaction.turnInTheWay;
      if (turn === undefined) break;
      await turn.ended;
      this.#stillOpen(own);
    }
    this.#noteRows();
    const { place, claim } = await this.#end({}, (operation, open, lock) => {
      const { id, rows: footprint } = open;
      const promised = { id, decider, coordinator: this.#coordinator, lock, footprint };
      const durable = this.#host.prepared.add(promised, operation);
      open.lock = undefined;
      this.#unlock(open);
      onLocked();
      return durable;
    });
    return place && claim > stampClaims.none ? { bytes: place.stamp, claim } : undefined;
  }

  async commit(request: CommitRequest): Promise<Committed> {
    const { token, among } = request;
    const { shard, locks, held, links, decisions } = this.#host;
    this.#noteRows();
    const { open, transaction } = this.#ending();
    const { results } = this;
    const isAlone = among === undefined && open.lock === undefined;
    const isInDoubt = (): boolean => open.doubts?.concern(transaction, open.rows) === true;
    if (isAlone && (transaction.hasWrites || request.isAligned === true || !isInDoubt())) {
      // The rows that it has read must not be held by a prepared transaction. The meta shard never
      // has any.
      if (transaction.hasWrites && links.own !== META) {
        const needed = footprintOf(transaction);
        transaction.checkAtCommit(() => {
          locks.require(needed);
          held.require(open.rows);
        });
      }
      const committed = this.session.commit(transaction, token);
      return { place: await committed.finally(() => this.#close(open)), results };
    }
    if (among === "writers") transaction.atCommit((tx) => decisions.commit(tx, open.id));
    const { hasWrites } = transaction;
    const { place } = await this.#end(request, (operation, _open, lock) => {
      // A read-only branch writes no record, so it succeeds even on a full disk.
      if (hasWrites) locks.as(lock, () => shard.run(operation));
      const durable = hasWrites ? shard.tipDurable() : this.#host.prepared.tryOut(operation);
      if (open.purpose === "move") {
        // Keep the lock until the write is durable. Readers would otherwise find a moved key
        // missing.
        open.lock = undefined;
        durable.then(lock.release, lock.release);
      }
      this.#unlock(open);
      return durable;
    });
    return { place: hasWrites ? place : undefined, results };
  }

  /** Rolls back the open transaction, if there is one. */
  rollback(): void {
    const { transaction } = this.session;
    if (transaction !== undefined) this.session.rollback(transaction);
    if (this.#open !== undefined) this.#close(this.#open);
  }

  /** Checks the transaction under its lock, and lets `store` run the operation that applies it. */
  async #end(
    { token, stamp: offered }: CommitRequest,
    store: (operation: (tx: Transaction) => void, open: Open, lock: KeyLock) => Promise<void>,
  ): Promise<{ readonly place: CommitPlace | undefined; readonly claim: number }> {
    const { shard, locks, namespaces } = this.#host;
    const { assumedPaths } = this.session;
    const { open, transaction } = this.#ending();
    try {
      const needed = footprintOf(transaction);
      const lock = (open.lock ??= locks.take(needed));
      if (!covers(lock, needed)) throw voided("its namespace was changed meanwhile");
      await lock.granted;
      if (!open.rows.isEmpty) await this.#claim(open, open.rows);
      const waitsForRoom = transaction.hasWrites && !transaction.holdsWrites;
      if (waitsForRoom) await shard.room();
      this.#stillOpen(open);
      const claim = needed.stampClaim;
      const stamp = offered !== undefined && offered.claim > claim ? offered.bytes : open.stamp;
      const place = await this.session.commit(transaction, token, async (operation) => {
        this.#stillOpen(open);
        assert(locks.isHeld(lock), "A branch must hold its lock when it prepares or commits");
        let result: ReturnType<typeof operation> | undefined;
        const apply = (tx: Transaction): void => void (result = operation(tx));
        const stored = () => namespaces.assuming(assumedPaths, () => store(apply, open, lock));
        const run = () => shard.stamps.as(stamp, stored);
        await (open.purpose === "move" ? withoutQuotas(shard, run) : run());
        return result as ReturnType<typeof operation>;
      });
      return { place, claim };
    } finally {
      this.#failedRows = transaction.failed && open.rows;
      if (this.#open === open) this.rollback();
    }
  }

  /**
   * Collects the document rows that the transaction has used. The meta shard skips this, because
   * nothing is ever prepared there.
   */
  #noteRows(): void {
    if (this.#host.links.own === META) return;
    const { open, transaction } = this.#ending();
    const { reading, writing } = open.rows;
    transaction.showRows(reading, writing);
    if (open.claimsAll === true) reading.deleteRange(allDocumentRows.start, allDocumentRows.end);
  }

  async #claim(open: Open, footprint: Footprint): Promise<void> {
    this.#stillOpen(open);
    open.claim ??= this.#host.held.claim(footprint);
    await open.claim.granted;
    this.#stillOpen(open);
  }

  #ending(): { readonly open: Open; readonly transaction: InteractiveTransaction } {
    const open = this.#open;
    const { transaction } = this.session;
    if (open === undefined || transaction === undefined) throw ended();
    const { endedBy } = transaction;
    if (endedBy !== undefined) {
      this.rollback();
      throw endedBy;
    }
    open.isEnding = true;
    return { open, transaction };
  }

  /**
   * Adds keys to the lock, or aborts. No keys can be added after the slot map has changed, because
   * they may have moved.
   */
  #extend(lock: KeyLock, names: readonly Key[], version: number): void {
    const { locks, routes } = this.#host;
    if (version === routes.map.version && locks.extend(lock, names)) return;
    if (!covers(lock, { names, isWrite: false })) throw voided(locksNeeded);
  }

  #stillOpen(open: Open): void {
    if (this.#open !== open) throw ended();
  }

  #checkMap(version: number, open = this.#open): void {
    const { routes } = this.#host;
    if (open === undefined) routes.check(version);
    else if (open.version !== routes.map.version) this.#fail();
  }

  /**
   * Throws unless the namespace's ordered map is on this shard. The namespace's name may refer to
   * another id than when the command was routed.
   */
  #checkHasMap(namespaceId: number): void {
    const open = this.#open;
    const { links, maps } = this.#host;
    const placement = this.place.map;
    const source = placement.sourceOfMap(namespaceId);
    if (source !== undefined && open?.awaited.includes(source) === true) this.#fail();
    const hasArrived = source === undefined || !maps.awaited.includes(source);
    if (hasArrived && placement.ownerOfMap(namespaceId) === links.own) return;
    throw notRun(voided("its ordered map is on another shard now"));
  }

  /**
   * Aborts if one of the keys arrived after the snapshot was taken, because it would appear not to
   * exist.
   */
  #checkSeen(names: readonly Key[] | undefined): void {
    const { transaction } = this.session;
    const { tip } = this.#host.shard;
    const isMissed = (name: Key): boolean => {
      return tip.get(name) !== undefined && transaction?.lacks(name) === true;
    };
    if (names === undefined || names.some(isMissed)) this.#fail();
  }

  #fail(): never {
    const error = voided(slotsMoved);
    this.session.transaction?.end(error);
    if (this.#open !== undefined) this.onMoved?.(this.#open.id);
    throw error;
  }

  #unlock(open: Open): void {
    open.timer?.cancel();
    open.lock?.release();
    open.claim?.release();
    open.lock = open.claim = undefined;
  }

  #close(open: Open): void {
    this.#unlock(open);
    this.#host.open.delete(open.id);
    if (this.#open !== open) return;
    this.#open = undefined;
    this.results = [];
  }
}

function ended(): Error {
  return voided(processGone);
}
