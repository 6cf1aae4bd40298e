/**
 * Decides when a client's command may run on this shard. The command must have been routed with the
 * current slot map, and its keys must have arrived from their former shards and must not be locked
 * by another transaction. Each branch (branch.ts) has one instance.
 */
import { hashSlotOfLatin1 } from "../../base/crc16.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps, forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { Session } from "../../engine/sessions/session.ts";
import type { BranchBeginRequest } from "./branch-messages.ts";
import { lockCovers } from "../locks/key-locks.ts";
import type { KeyLock } from "../locks/key-locks.ts";
import { orderedMapLockStripes } from "../locks/lock-names.ts";
import type { OrderedMapEntryKeys } from "../locks/lock-names.ts";
import {
  abortReasonLocksNeeded,
  convertAbortToNotRunError,
  abortReasonSlotsMoved,
  transactionAbortedError,
} from "../links/local-shard.ts";
import type { LocalShardServices } from "../links/local-shard.ts";
import { outdatedSlotMapError } from "../routing/routes.ts";
import type { ShardPlacement } from "../../engine/layout/placement.ts";

/** The keys and ordered map entries that a command uses. */
export interface CommandKeyUsage {
  /** The keys in the session's namespace, or undefined for all keys. */
  readonly keys: readonly Key[] | undefined;
  /** Other numbered databases in which the command uses the same keys. */
  readonly databases?: readonly number[];
  /**
   * More keys, named by their header rows, to add to the lock that the transaction already holds.
   * See discovered-locks.ts.
   */
  readonly further?: readonly Key[];
  /** The entries that the command uses in the namespace's ordered map. */
  readonly entries?: OrderedMapEntryKeys | undefined;
  readonly isWrite: boolean;
  /** The version of the slot map with which the command was routed. */
  readonly version: number;
}

export interface CommandAdmissionDependencies extends LocalShardServices {
  /**
   * Fetches keys that are still on their former shards, or returns undefined if there are none. See
   * key-mover.ts.
   */
  fetch(namespaceId: number, keys: readonly Key[]): Promise<void> | undefined;
  /** Fetches ordered maps that are still on their former shards. See map-mover.ts. */
  readonly maps: {
    readonly awaited: readonly number[];
    fetch(namespaceId: number): Promise<void> | undefined;
  };
}

/** The state of an open transaction that affects the admission of its commands. */
export interface TransactionAdmissionState extends Pick<BranchBeginRequest, "id" | "version"> {
  lock: KeyLock | undefined;
  /**
   * Whether hash slots were moving when the transaction took its snapshot. If so, the snapshot
   * lacks any keys that move to this shard later.
   */
  mayMiss: boolean;
  /** The source shards whose ordered maps had not arrived when the snapshot was taken. */
  awaited: readonly number[];
  /** The ids of the namespaces whose ordered maps the transaction has used on this shard. */
  usedMaps: Set<number> | undefined;
  /** The slot map at the time the lock was granted or the snapshot was taken. */
  placement: ShardPlacement | undefined;
}

export class CommandAdmission {
  /** Called when this shard has aborted the transaction because hash slots have moved. */
  onMoved: ((id: string) => void) | undefined;
  readonly #host: CommandAdmissionDependencies;
  readonly #session: Session;
  #open: TransactionAdmissionState | undefined;

  constructor(host: CommandAdmissionDependencies, session: Session) {
    this.#host = host;
    this.#session = session;
    session.checkMap = (namespaceId) => this.#checkHasOrderedMap(namespaceId);
  }

  /** Sets the transaction to which later commands belong, or undefined when it has ended. */
  setTransaction(open: TransactionAdmissionState | undefined): void {
    this.#open = open;
  }

  /**
   * This shard's number, and the slot map for the client's commands: the one under which its
   * transaction took its lock, or else the current one.
   */
  get routing(): { readonly own: number; readonly map: ShardPlacement } {
    const open = this.#open;
    const { routes, links } = this.#host;
    return { own: links.own, map: (open?.lock && open.placement) ?? routes.map };
  }

  /** Returns whether a command can skip admit(), because nothing is locked or moving. */
  canSkipAdmit(version: number): boolean {
    const {
      locks,
      routes: { map },
    } = this.#host;
    const open = this.#open;
    if (open !== undefined && (open.mayMiss || open.version !== version)) return false;
    return locks.isEmpty && !map.isMoving && map.version === version;
  }

  /**
   * Runs a command once its keys are on this shard and not locked by others, which is usually
   * immediately. `known` is the result of headersInSteps(), if the caller has computed it in slices.
   */
  admit<T>(need: CommandKeyUsage, run: () => T, known?: readonly Key[]): T | Promise<Awaited<T>> {
    const open = this.#open;
    if (open?.lock !== undefined) {
      if (need.further !== undefined) this.#extend(open.lock, need.further, open.version);
      return run();
    }
    const { locks } = this.#host;
    this.checkSlotMap(need.version);
    const { space } = this.#session.keys();
    const { keys } = need;
    const spaces = this.#spacesOf(need);
    const headers = known ?? finishSteps(this.headersInSteps(need));
    const names = headers?.concat(orderedMapLockStripes(space.namespaceId, need.entries));
    const lock = { names, isWrite: need.isWrite };
    const keyFetches = spaces.map((each) => keys && this.#host.fetch(each.namespaceId, keys));
    const mapFetch = need.entries && this.#host.maps.fetch(space.namespaceId);
    const coming = [...keyFetches, mapFetch].filter((each) => each !== undefined);
    const fetched = coming.length > 1 ? Promise.all(coming) : coming[0];
    const go = (): T => {
      this.checkSlotMap(need.version);
      if (open?.mayMiss === true) this.#checkInSnapshot(headers);
      return run();
    };
    // A transaction that reads from its snapshot need not wait for locks.
    const isFree = (open !== undefined && !open.mayMiss) || locks.isFree(lock);
    if (fetched === undefined && isFree) return go();
    return Promise.resolve(fetched).then(() => locks.withLock(lock, go)) as Promise<Awaited<T>>;
  }

  /** Returns the header rows of a command's keys. Throws if a key belongs to another shard. */
  *headersInSteps(need: CommandKeyUsage): Steps<Key[] | undefined> {
    if (need.keys === undefined) return undefined;
    const spaces = this.#spacesOf(need);
    const headers: Key[] = [];
    yield* forEachInSteps(need.keys, (key) => {
      // Do not rely on the version alone: a write to a key of another shard would never be read.
      if (!this.#ownsKey(key)) throw outdatedSlotMapError();
      for (const space of spaces) headers.push(space.header(key));
      return key.length;
    });
    return headers;
  }

  /**
   * Performs the checks of admit() for a command in a script, which cannot wait. Throws
   * RowsLockedError if a key is locked, and UNAVAILABLE if a key may still be on its former shard.
   * The `admitted` keys were already fetched.
   */
  require(need: CommandKeyUsage, admitted: readonly Key[]): void {
    const { keys, entries, isWrite } = need;
    const spaces = this.#spacesOf(need);
    const { locks, shard } = this.#host;
    const { map } = this.routing;
    const { space } = this.#session.keys();
    const mayBeRemote = (key: Key): boolean => {
      if (map.sourceOf(hashSlotOfLatin1(key)) === undefined) return false;
      const unfetched = admitted.includes(key) ? spaces.slice(1) : spaces;
      return unfetched.some((each) => shard.tip.get(each.header(key)) === undefined);
    };
    if (map.isMoving && (keys?.some(mayBeRemote) ?? true))
      throw convertAbortToNotRunError(transactionAbortedError(abortReasonLocksNeeded));
    const headers = keys && spaces.flatMap((each) => keys.map((key) => each.header(key)));
    locks.require({
      names: headers?.concat(orderedMapLockStripes(space.namespaceId, entries)),
      isWrite,
    });
  }

  /**
   * Throws if the slot map has changed since the command was routed. A transaction survives changes
   * that move only ordered maps which it has not used.
   */
  checkSlotMap(version: number, open = this.#open): void {
    const { routes } = this.#host;
    if (open === undefined) return routes.check(version);
    if (version > routes.map.version || !routes.hasSameKeys(open.version)) this.#abortForMove();
    for (const id of open.usedMaps ?? [])
      if (!routes.hasSameMap(open.version, id)) this.#abortForMove();
  }

  readonly #ownsKey = (key: Key): boolean => {
    const { routes, links } = this.#host;
    return routes.map.ownerOf(hashSlotOfLatin1(key)) === links.own;
  };

  /** Returns the keyspaces that a command uses, with the session's keyspace first. */
  #spacesOf({ databases = [] }: CommandKeyUsage) {
    const keys = this.#session.keys();
    return [...new Set([keys.space, ...databases.map((each) => keys.inDatabase(each).space)])];
  }

  /**
   * Adds keys to the transaction's lock, or aborts the transaction if that needs waiting. No keys
   * can be added after the slot map has changed, because they may have moved.
   */
  #extend(lock: KeyLock, names: readonly Key[], version: number): void {
    const { locks, routes, shard } = this.#host;
    const isReserved = lock.isWrite && shard.reservations.covers(names);
    if (!isReserved && version === routes.map.version && locks.extend(lock, names)) return;
    if (!lockCovers(lock, { names, isWrite: false }))
      throw transactionAbortedError(abortReasonLocksNeeded);
  }

  /**
   * Throws unless the namespace's ordered map is on this shard. The namespace's name may refer to
   * another id than when the command was routed.
   */
  #checkHasOrderedMap(namespaceId: number): void {
    const open = this.#open;
    const { links, maps } = this.#host;
    if (open !== undefined) this.#useOrderedMap(open, namespaceId);
    const placement = this.routing.map;
    const source = placement.sourceOfMap(namespaceId);
    const hasArrived = source === undefined || !maps.awaited.includes(source);
    if (hasArrived && placement.ownerOfMap(namespaceId) === links.own) return;
    throw convertAbortToNotRunError(
      transactionAbortedError("its ordered map is on another shard now"),
    );
  }

  /** Aborts the transaction if the ordered map has arrived or left since its snapshot. */
  #useOrderedMap(open: TransactionAdmissionState, namespaceId: number): void {
    (open.usedMaps ??= new Set()).add(namespaceId);
    const source = open.placement?.sourceOfMap(namespaceId);
    if (source !== undefined && open.awaited.includes(source)) this.#abortForMove();
    // A move waits for the transactions that hold locks.
    if (open.lock === undefined) this.checkSlotMap(open.version);
  }

  /**
   * Aborts the transaction if one of the keys moved to this shard after the snapshot was taken,
   * because the key would appear not to exist.
   */
  #checkInSnapshot(names: readonly Key[] | undefined): void {
    const { transaction } = this.#session;
    const { tip } = this.#host.shard;
    const isMissed = (name: Key): boolean => {
      return tip.get(name) !== undefined && transaction?.lacks(name) === true;
    };
    if (names === undefined || names.some(isMissed)) this.#abortForMove();
  }

  #abortForMove(): never {
    const error = transactionAbortedError(abortReasonSlotsMoved);
    this.#session.transaction?.end(error);
    if (this.#open !== undefined) this.onMoved?.(this.#open.id);
    throw error;
  }
}
