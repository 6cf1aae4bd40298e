/**
 * Keeps this shard's part of each client's transaction (a branch, see branch.ts) for the clients of
 * all processes, and serves the calls that transaction coordinators make to them.
 */
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import type { Key } from "../../base/key.ts";
import { createPerShardArray } from "../../cluster/shard-link-manager.ts";
import { readExpectedNamespace } from "../../engine/keys/expected-namespace.ts";
import type { ExpectedNamespaceResolution } from "../../engine/keys/expected-namespace.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { TurnRequest } from "../../engine/keys/key-turns.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { servePage } from "./result-pages.ts";
import { TransactionBranch } from "./branch.ts";
import type { TransactionBranchDependencies } from "./branch.ts";
import type { CommandKeyUsage } from "./command-admission.ts";
import type {
  ArrivingElements,
  BranchBeginRequest,
  ReservationWaiter,
  PrepareResult,
  BranchCommitRequest,
  CommitResult,
} from "./branch-messages.ts";
import { keyOperations } from "./key-operations.ts";
import type { KeyOperationName } from "./key-operations.ts";
import {
  abortReasonNamespacesChanged,
  abortReasonAlreadyEnded,
  abortReasonSlotsMoved,
  transactionAbortedError,
} from "../links/local-shard.ts";
import { whenLocksUnreserved } from "./reserved-locks.ts";
import { WaitingWrites } from "./waiting-writes.ts";

export interface KeyOperationRequest extends CommandKeyUsage {
  readonly namespace: string;
  readonly assumed: ExpectedNamespaceResolution | undefined;
  /** The id of the caller's transaction, if it has one. */
  readonly transaction?: string | undefined;
  readonly name: KeyOperationName;
  readonly args: readonly unknown[];
  /** Whether the reply may be a PagedResult. Shards of release 0.2.0 neither set nor read it. */
  readonly acceptsPages?: boolean;
}

export interface KeyWatchRequest extends Pick<KeyOperationRequest, "namespace" | "version"> {
  readonly key: Key;
}

/**
 * Identifies a transaction on any of its shards, by its coordinator's process and client number and
 * its own id.
 */
export interface TransactionBranchAddress {
  readonly process: number;
  readonly client: number;
  readonly id: string;
}

/**
 * The calls that drive one shard's part of a transaction. `client` identifies the transaction's
 * coordinator within its process.
 */
export interface TransactionBranchCalls {
  begin(client: number, request: BranchBeginRequest): boolean;
  join(client: number, request: BranchBeginRequest): void;
  validate(client: number): void;
  /** Returns when the reservation that has aborted a begin() with these lock names has ended. */
  whenUnreserved(names: readonly Key[], isAllKeys?: boolean, waiter?: ReservationWaiter): void;
  /** With `id`, it also applies to a part that is prepared. Earlier releases ignore the id. */
  keepAlive(client: number, isLong?: boolean, id?: string): void;
  operate(client: number, request: KeyOperationRequest): unknown;
  resultPage(client: number, id: number, from: number): unknown[];
  /** Stores rows of a locked key outside of the transaction. See rename-large-key.ts. */
  sendAhead(client: number, elements: ArrivingElements): void;
  /** Returns when an entry of an ordered map has changed, or the client has disconnected. */
  watch(client: number, request: KeyWatchRequest): void;
  /**
   * Adds a check that fails the commit unless the namespaces have these ids. It runs at commit,
   * after the operations that were deferred to the commit so far.
   */
  assume(client: number, namespaces: readonly ExpectedNamespaceResolution[]): void;
  prepare(
    client: number,
    decider: number,
    holdsNothing?: boolean,
    reportsUsage?: boolean,
  ): PrepareResult;
  /** Waits until the preceding prepare() has its locks. See TransactionBranch.holdsLocks. */
  holdsLocks(client: number): boolean;
  commit(client: number, request: BranchCommitRequest): CommitResult;
  rollback(client: number): void;
  close(client: number): void;
  /** Asks the coordinator to add a shard whose documents the transaction needs. */
  enlist(address: TransactionBranchAddress, shard: number, isWrite: boolean): void;
  /**
   * Notifies the coordinator that a shard has aborted the transaction because hash slots have
   * moved.
   */
  moved(id: string): void;
  /**
   * Commits or aborts a prepared transaction. If `isCommitted` is undefined, the receiver asks the
   * shard whose commit decides the outcome.
   */
  finish(id: string, isCommitted: boolean | undefined): void;
  /** Fetches those of the keys that are still on their former shards. */
  fetch(namespaceId: number, keys: readonly Key[], version: number): void;
  fetchMap(namespaceId: number, version: number): void;
  /** Returns the stamp of the commit with this client token, if it has committed. */
  stampOf(token: Key): Uint8Array | undefined;
}

export class TransactionBranchServer {
  readonly service: ShardRpcClient<TransactionBranchCalls>;
  readonly #host: TransactionBranchDependencies;
  /** Each client's session and transaction state on this shard, by process and client number. */
  readonly #all: Map<number, TransactionBranch>[];
  /**
   * Maps a session's context objects to its process and client, to attribute operations. See
   * KeyChange.by.
   */
  readonly #clients = new WeakMap<object, readonly [process: number, client: number]>();
  /** The addresses of the transactions in which forwarded calls have run. */
  readonly #forwarded = new WeakMap<InteractiveTransaction, TransactionBranchAddress>();

  constructor(host: TransactionBranchDependencies) {
    this.#host = host;
    const { links, prepared, routes } = host;
    this.#all = createPerShardArray(() => new Map());
    const operating = { ...host, waitingWrites: new WaitingWrites(host.shard) };
    // A coordinator that continues after I/O no longer knows its request, but the transaction does.
    const named = (step: string, branch: TransactionBranch): TransactionBranch => {
      const origin = branch.requestOrigin;
      if (origin !== undefined) schedulerOf(host.clock).nameIfUnnamed(step, origin);
      return branch;
    };
    this.service = links.offer<TransactionBranchCalls>("branch", {
      begin: (from, client, request) => this.of(from, client).begin(request),
      join: (from, client, request) => this.of(from, client).join(request),
      validate: (from, client) => this.of(from, client).validate(),
      whenUnreserved: (_from, ...request) => whenUnreserved(host, request),
      keepAlive: (...[from, client, isLong, id]) => {
        if (id !== undefined) prepared.keepAlive(id);
        const branch = this.find(from, client);
        return isLong === true ? branch?.prolong() : branch?.keepAlive();
      },
      operate: (from, client, request) =>
        operate(operating, named("branch.operate", this.of(from, client)), request),
      resultPage: (...[from, client, id, start]) =>
        servePage(this.find(from, client)?.resultPages, { id, start }, host.clock),
      sendAhead: (from, client, elements) => host.storeAhead(this.of(from, client), elements),
      watch: (from, client, request) => watch(host, this.of(from, client), request),
      assume: (from, client, namespaces) => assume(this.of(from, client), namespaces),
      prepare: (from, client, ...how) =>
        named("branch.prepare", this.of(from, client)).prepare(...how),
      holdsLocks: (from, client) => this.find(from, client)?.holdsLocks ?? false,
      commit: (from, client, request) => this.of(from, client).commit(request),
      rollback: (from, client) => this.find(from, client)?.rollback(),
      close: (from, client) => this.#close(from, client),
      enlist: (...[, { process, client, id }, shard, isWrite]) => {
        const enlist = this.find(process, client)?.onEnlist;
        if (enlist === undefined) throw transactionAbortedError(abortReasonAlreadyEnded);
        return enlist(id, shard, isWrite);
      },
      moved: (_from, id) =>
        host.open.get(id)?.session.transaction?.end(transactionAbortedError(abortReasonSlotsMoved)),
      finish: (_from, id, isCommitted) => {
        return isCommitted === undefined ? prepared.resolve(id) : prepared.finish(id, isCommitted);
      },
      fetch: async (...[, namespaceId, keys, version]) => {
        await routes.whenVersion(version);
        await host.fetch(namespaceId, keys);
      },
      fetchMap: async (_from, namespaceId, version) => {
        await routes.whenVersion(version);
        await host.maps.fetch(namespaceId);
      },
      stampOf: async (_from, token) => (await host.openSession().outcomeOf(token)).stamp,
    });
    links.onDown((shard) => {
      for (const client of this.#all[shard]?.keys() ?? []) this.#close(shard, client);
    });
  }

  find(process: number, client: number): TransactionBranch | undefined {
    return this.#all[process]?.get(client);
  }

  /**
   * Returns a client's session and transaction state on this shard, and creates it on first use.
   * Local clients pass their own session.
   */
  of(process: number, client: number, session?: Session): TransactionBranch {
    const known = this.find(process, client);
    if (known !== undefined) return known;
    const branch = new TransactionBranch(this.#host, session ?? this.#host.openSession(), process);
    if (session === undefined) branch.session.owner = `a client of shard ${process}`;
    branch.admission.onMoved = (id) => this.service.notify(process, "moved", id);
    this.#all[process]?.set(client, branch);
    this.#clients.set(branch.session.keysContext, [process, client]);
    this.#clients.set(branch.session.context.sessionKey, [process, client]);
    return branch;
  }

  /**
   * Returns the address of the call's transaction, or undefined if it has no coordinator. Throws if
   * it has ended.
   */
  addressOf(context: SessionCallContext): TransactionBranchAddress | undefined {
    // Fail if the call's transaction has ended, because the lookup below would find the client's
    // next transaction.
    context.throwIfEnded();
    const [process = -1, client = -1] = this.clientOf(context.sessionKey) ?? [];
    const id = this.find(process, client)?.transactionId;
    if (id !== undefined) return { process, client, id };
    return context.transaction && this.#forwarded.get(context.transaction);
  }

  /** Returns the branch of a call's session, if this process coordinates its transaction. */
  coordinatedHere(context: SessionCallContext): TransactionBranch | undefined {
    const [process, client = -1] = this.clientOf(context.sessionKey) ?? [];
    const branch = process === this.#host.links.own ? this.find(process, client) : undefined;
    return branch?.session.transaction === context.transaction ? branch : undefined;
  }

  /** Returns this shard's part of a transaction. Throws CONFLICT if the transaction has ended. */
  transactionAt({ process, client, id }: TransactionBranchAddress): InteractiveTransaction {
    const transaction = this.#host.open.get(id)?.session.transaction;
    if (transaction === undefined) throw transactionAbortedError(abortReasonAlreadyEnded);
    this.#forwarded.set(transaction, { process, client, id });
    return transaction;
  }

  clientOf(context: object): readonly [process: number, client: number] | undefined {
    return this.#clients.get(context);
  }

  #close(process: number, client: number): void {
    const branch = this.find(process, client);
    if (branch === undefined) return;
    this.#all[process]?.delete(client);
    branch.rollback();
    branch.onClose?.();
    if (process !== this.#host.links.own) branch.session.close();
  }
}

interface OperationDependencies extends TransactionBranchDependencies {
  readonly waitingWrites: WaitingWrites;
}

async function operate(
  { routes, shard, locks, prepared, waitingWrites }: OperationDependencies,
  branch: TransactionBranch,
  request: KeyOperationRequest,
): Promise<unknown> {
  const { session } = branch;
  const { namespace, name, args } = request;
  const ready =
    routes.whenVersion(request.version) ?? (request.isWrite ? session.room(namespace) : undefined);
  if (request.isWrite) waitingWrites.add(request, ready);
  const isPlainRead = !request.isWrite && request.transaction === undefined;
  const wait = ready ?? (isPlainRead ? waitingWrites.before(request) : undefined);
  if (wait !== undefined) await wait;
  // A scan locks nothing, but must find the keys of a transaction that has committed elsewhere.
  if (name === "slice" && request.transaction === undefined)
    await locks.whenReleased(prepared.writeLocks.filter(({ names }) => names?.length !== 0));
  if (session.namespaceName !== namespace) session.enterNamespace(namespace);
  session.assumed = request.assumed;
  const reserved = waitForReservedMap(shard, session, request);
  if (reserved !== undefined) await reserved;
  const start = (): unknown =>
    branch.admission.admit(request, (): unknown => {
      branch.checkTransaction(request.transaction);
      return Reflect.apply(keyOperations[name], undefined, [session, ...args]);
    });
  const turn = findNeededTurn(session, request);
  const result: unknown = await (turn ? session.slicedWriter.turns.inTurn(turn, start) : start());
  await session.settled();
  return request.acceptsPages === true ? branch.resultPages.offer(result) : result;
}

/** For each shard and namespace, the wait of the ordered map's writes for a reservation. */
const mapWaits = new WeakMap<object, Map<string, Promise<void>>>();

/** Reads wait behind a waiting write, because the gate of its client is in another process. */
function waitForReservedMap(
  shard: TransactionBranchDependencies["shard"],
  session: Session,
  { entries, isWrite, transaction, namespace }: KeyOperationRequest,
): Promise<void> | undefined {
  if (entries === undefined || transaction !== undefined) return undefined;
  const earlier = mapWaits.get(shard)?.get(namespace);
  if (earlier !== undefined || !isWrite || shard.reservations.isEmpty) return earlier;
  const reserved = session.context.whenNamespaceFree();
  if (reserved === undefined) return undefined;
  const waits = mapWaits.get(shard) ?? new Map<string, Promise<void>>();
  const wait = reserved.then(() => shard.room()).finally(() => waits.delete(namespace));
  mapWaits.set(shard, waits.set(namespace, wait));
  return wait;
}

/** A transaction does not wait, because it may hold locks that the sliced write needs. */
function findNeededTurn(
  session: Session,
  { keys = [], isWrite, transaction, namespace }: KeyOperationRequest,
): TurnRequest | undefined {
  if (session.slicedWriter.isIdle || transaction !== undefined) return undefined;
  const { space } = session.keys();
  const request: TurnRequest = {
    rows: keys.map((key) => space.header(key)),
    ordered: isWrite ? "write" : "read",
    ready: () => session.room(namespace),
  };
  return session.slicedWriter.turns.mustWait(request) ? request : undefined;
}

function assume(
  { session }: TransactionBranch,
  namespaces: readonly ExpectedNamespaceResolution[],
): void {
  if (session.transaction === undefined) throw transactionAbortedError(abortReasonAlreadyEnded);
  session.transaction.atCommit((tx) => {
    const isTrue = namespaces.every(({ name, id }) => readExpectedNamespace(tx, name).id === id);
    if (!isTrue) throw transactionAbortedError(abortReasonNamespacesChanged);
  });
}

async function watch(
  { routes, shard }: TransactionBranchDependencies,
  branch: TransactionBranch,
  { namespace, key, version }: KeyWatchRequest,
): Promise<void> {
  const closed = new Promise<void>((resolve) => (branch.onClose = resolve));
  await routes.whenVersion(version);
  branch.session.enterNamespace(namespace);
  // Wait until earlier writes are durable, so that they are part of the watch's initial value.
  const need = { keys: [], entries: [key], isWrite: false, version };
  await branch.admission.admit(need, () => shard.tipDurable());
  const { changed, cancel } = branch.session.watchZMap(key);
  await Promise.race([changed, closed]).finally(cancel);
}

function whenUnreserved(
  { shard }: Pick<TransactionBranchDependencies, "shard">,
  [names, isAllKeys, waiter]: Parameters<TransactionBranchCalls["whenUnreserved"]>,
): Promise<void> | undefined {
  if (waiter?.isExclusive === true) return shard.retryPriorities.whenNoneReservesNamespaces();
  const locked = isAllKeys === true ? undefined : names;
  return whenLocksUnreserved(shard.reservations, locked, waiter?.documentsOf);
}
