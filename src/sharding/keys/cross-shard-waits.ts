/**
 * Implements blocking commands, such as BLPOP, across shards.
 *
 * A caller whose keys are all local waits as it would in a database with one shard. Any other
 * caller, including one whose slot moves while it waits, registers a *watcher* in the wait queue on
 * each key's shard. A watcher takes no element. When it reaches the front of the queue, it *offers*
 * the key to the caller's process, which tries to take the element in a transaction. So watchers
 * can safely be lost, and are registered again when a link or the slot map changes.
 */
import { hashSlotOfKey } from "../../base/crc16.ts";
import { isCronosError } from "../../base/errors.ts";
import { keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { pushToMapList } from "../../base/maps.ts";
import { wasNotRun } from "../../base/outcome.ts";
import { createPerShardArray } from "../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import type { KeyWaitHandle, KeyWaitRequest } from "../../engine/keys/key-waiter-registry.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { keyTypeFromHeader } from "../../models/keys/header.ts";
import { findLiveKeyHeader } from "../../models/keys/keys.ts";
import { sleep, awaitWithTimeout } from "../../ports/sleep.ts";
import { CrossShardCoordinator } from "../transactions/coordinator.ts";
import type { CoordinatorDependencies } from "../transactions/coordinator.ts";
import { LockPlan } from "./several-keys.ts";
import { runInCrossShardTransaction } from "./cross-shard-key-runner.ts";
import type { KeyStepRunner } from "./deferred-steps.ts";

/**
 * How long a shard waits for an answer after telling the first blocked client's process that a key
 * has an element. The other clients blocked on that key are not served meanwhile.
 */
const OFFER_MS_MAX = 2_000;
const RETRY_MS = 100;
const cancelled = new Error("The wait has ended");

export interface BlockedCommandCaller {
  /** The session in which the blocking command runs. */
  readonly session: Session;
  /**
   * The keys that the command uses besides those it waits for, such as the destination of BLMOVE.
   */
  readonly otherKeys: readonly Key[];
  readonly isWrite: boolean;
  /**
   * Whether the caller has already tried the keys in this tick, on the tip (the newest state) of
   * this shard.
   */
  readonly hasTriedHere: boolean;
  /** Runs an attempt that may pause through `runSteps`. If omitted, attempts do not pause. */
  readonly withSteps?: <T>(runSteps: KeyStepRunner, attempt: () => T) => T;
}

interface Watcher extends Pick<KeyWaitRequest<unknown>, "keys" | "type" | "noticesRemoval"> {
  readonly namespace: string;
  readonly isWrite: boolean;
}

/**
 * The calls between processes for blocking commands. `id` identifies a blocked command within its
 * client's process.
 */
interface Calls {
  /**
   * Adds a placeholder for a blocked command (a watcher) to the wait queues of its keys. The call
   * returns when the watcher is removed.
   */
  watch(id: number, watcher: Watcher): void;
  unwatch(id: number): void;
  offer(id: number, key: Key): void;
}

interface Wait extends BlockedCommandCaller {
  readonly id: number;
  readonly request: KeyWaitRequest<unknown>;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
  local: KeyWaitHandle<unknown> | undefined;
  watched: Map<number, Key[]>;
  /** The keys that their shards have reported as ready, and that have not been tried yet. */
  readonly offers: Set<Key>;
  /** The tail of the promise chain that runs this wait's attempts one at a time. */
  attempts: Promise<void>;
  /**
   * Whether an attempt has taken an element and is committing. A timeout must not discard that
   * result.
   */
  isCommitting: boolean;
  isCancelled: boolean;
}

export class CrossShardBlockingCommands {
  readonly #host: CoordinatorDependencies;
  readonly #service: ShardRpcClient<Calls>;
  /** The active waits by id, in order of arrival. */
  readonly #waits = new Map<number, Wait>();
  readonly #watchers = createPerShardArray(() => new Map<number, KeyWaitHandle<unknown>>());
  #lastId = 0;

  constructor(host: CoordinatorDependencies) {
    const { links, routes } = host;
    this.#host = host;
    this.#service = links.offer<Calls>("waits", {
      watch: (from, id, watcher) => this.#watch(from, id, watcher),
      unwatch: (from, id) => this.#watchers[from]?.get(id)?.cancel(),
      offer: (_from, id, key) => {
        const wait = this.#waits.get(id);
        if (wait === undefined || wait.offers.has(key)) return wait?.attempts;
        wait.offers.add(key);
        return (wait.attempts = wait.attempts.then(() => this.#takeOffer(wait, key)));
      },
    });
    links.onDown((shard) => this.#watchers[shard]?.forEach((watcher) => watcher.cancel()));
    links.onUp((shard) => this.#waits.forEach((wait) => this.#sendWatcher(wait, shard)));
    routes.onChange(() => this.#waits.forEach((wait) => this.#route(wait)));
  }

  /**
   * Works like KeyWaiterRegistry.wait(), across shards. `request.attempt` may run several times,
   * and only its last run takes effect.
   */
  wait<T>(request: KeyWaitRequest<T>, caller: BlockedCommandCaller): KeyWaitHandle<T> {
    let wait!: Wait;
    const ended = new Promise((resolve, reject) => {
      const state = { local: undefined, watched: new Map(), attempts: Promise.resolve() };
      const flags = { offers: new Set<Key>(), isCommitting: false, isCancelled: false };
      wait = { ...caller, ...state, ...flags, id: ++this.#lastId, request, resolve, reject };
    });
    if (caller.hasTriedHere) this.#waitHere(wait);
    this.#waits.set(wait.id, wait);
    this.#route(wait);
    const cancel = (): void => {
      wait.isCancelled = true;
      if (!wait.isCommitting) this.#end(wait).resolve(undefined);
    };
    const { timeoutMs } = request;
    const { clock } = this.#host;
    const timer = Number.isFinite(timeoutMs) ? clock.after(timeoutMs, cancel) : undefined;
    return { result: ended.finally(() => timer?.cancel()) as Promise<T | undefined>, cancel };
  }

  #waitHere(wait: Wait): void {
    const attempt = (key: Key): unknown => {
      const result = wait.request.attempt(key);
      if (result !== undefined) this.#end(wait).resolve(result);
      return result;
    };
    wait.local = this.#host.keys.waiters.wait({ ...wait.request, timeoutMs: Infinity, attempt });
    wait.local.result.catch((error: unknown) => this.#end(wait).reject(error));
  }

  /**
   * Queues the blocked command on the shards that now own its keys. It keeps its queue position on
   * each shard whose share of the keys is unchanged.
   */
  #route(wait: Wait): void {
    const { routes, links } = this.#host;
    const ownerOf = (key: Key): number => routes.map.ownerOf(hashSlotOfKey(keyToBytes(key)));
    const {
      request: { keys },
      otherKeys,
      watched: before,
    } = wait;
    if (wait.local && [...keys, ...otherKeys].every((key) => ownerOf(key) === links.own)) return;
    wait.local?.cancel();
    wait.local = undefined;
    wait.watched = new Map();
    for (const key of keys) pushToMapList(wait.watched, ownerOf(key), key);
    for (const shard of new Set([...wait.watched.keys(), ...before.keys()])) {
      if (JSON.stringify(before.get(shard)) === JSON.stringify(wait.watched.get(shard))) continue;
      if (before.has(shard)) this.#service.notify(shard, "unwatch", wait.id);
      this.#sendWatcher(wait, shard);
    }
  }

  #sendWatcher(wait: Wait, shard: number): void {
    const keys = wait.watched.get(shard);
    const { links, clock } = this.#host;
    const link = links.linkToken(shard);
    if (keys === undefined || link === undefined || !this.#waits.has(wait.id)) return;
    const {
      request: { type, noticesRemoval = false },
      session,
      isWrite,
    } = wait;
    const watcher = { keys, type, noticesRemoval, isWrite, namespace: session.namespaceName };
    this.#service.call(shard, "watch", wait.id, watcher).catch(async (error: unknown) => {
      await wait.attempts;
      if (isCronosError(error, "NOT_FOUND") && !wait.isCommitting) this.#end(wait).reject(error);
      await sleep(clock, RETRY_MS);
      if (links.linkToken(shard) === link && !links.isClosed) this.#sendWatcher(wait, shard);
    });
  }

  async #watch(from: number, id: number, watcher: Watcher): Promise<void> {
    const { keys, clock, openSession } = this.#host;
    const watchers = this.#watchers[from];
    const session = openSession();
    session.enterNamespace(watcher.namespace);
    const offer = (key: Key): Promise<unknown> => {
      const answered = this.#service.call(from, "offer", id, key).catch(() => {});
      return awaitWithTimeout(clock, OFFER_MS_MAX, answered);
    };
    const space = () => session.keys().space;
    const wait = keys.waiters.watch({ ...watcher, space, timeoutMs: Infinity }, offer);
    watchers?.get(id)?.cancel();
    watchers?.set(id, wait);
    await wait.result.finally(() => watchers?.get(id) === wait && watchers.delete(id));
  }

  async #takeOffer(wait: Wait, key: Key): Promise<void> {
    const { routes, clock, links } = this.#host;
    await wait.request.heldBy?.();
    wait.offers.delete(key);
    if (!this.#waits.has(wait.id)) return;
    try {
      const result = await routes.runRouted(() => this.#attempt(wait, key));
      if (result !== undefined) this.#end(wait).resolve(result);
    } catch (error) {
      if (wasNotRun(error) && !links.isClosed) {
        clock.after(RETRY_MS, () => this.#service.notify(links.own, "offer", wait.id, key));
      } else if (error !== cancelled) this.#end(wait).reject(error);
    }
    wait.isCommitting = false;
    if (wait.isCancelled) this.#end(wait).resolve(undefined);
  }

  /**
   * Tries to take an element in a transaction, after a shard has reported the key `offered` as
   * ready. The keys that the command lists before it are locked too. If one transaction has filled
   * several keys, all have been reported once the locks are granted, so the first listed key wins.
   */
  async #attempt(wait: Wait, offered: Key): Promise<unknown> {
    const { session, request } = wait;
    const coordinator = new CrossShardCoordinator(this.#host, this.#host.openSession());
    const earlier = request.keys.slice(0, request.keys.indexOf(offered)).filter((key) => {
      return this.#host.links.linkToken(coordinator.ownerOf(key)) !== undefined;
    });
    const keys = [...earlier, offered, ...wait.otherKeys];
    const plan = (): LockPlan => {
      const locked = new LockPlan(coordinator).addKeys(session.namespace.id, keys);
      locked.isWrite = wait.isWrite;
      return locked;
    };
    const checkIsWaiting = (): void => {
      if (wait.isCancelled || !this.#waits.has(wait.id)) throw cancelled;
    };
    const attempt = (): unknown => {
      checkIsWaiting();
      for (const key of [...earlier.filter((each) => wait.offers.has(each)), offered]) {
        const header = findLiveKeyHeader(session.view(), session.keys(), key);
        const isReady = header !== undefined && keyTypeFromHeader(header) === request.type;
        const result = isReady || request.noticesRemoval ? request.attempt(key) : undefined;
        if (result !== undefined) return result;
      }
      return undefined;
    };
    return runInCrossShardTransaction(coordinator, { plan, session }, async (work) => {
      const result = await work.complete(keys, (runSteps) =>
        wait.withSteps === undefined ? attempt() : wait.withSteps(runSteps, attempt),
      );
      checkIsWaiting();
      wait.isCommitting = result !== undefined;
      return result;
    }).finally(() => coordinator.close());
  }

  #end(wait: Wait): Wait {
    if (!this.#waits.delete(wait.id)) return wait;
    wait.local?.cancel();
    for (const shard of wait.watched.keys()) this.#service.notify(shard, "unwatch", wait.id);
    return wait;
  }
}
