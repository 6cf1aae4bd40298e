/**
 * Starts the change history of a scope that a change stream watches for the first time. Its recent
 * changes exist only in each shard's memory, and are collected in three steps:
 *
 *   1. The other shards send their recent changes, and use their outboxes for later changes.
 *   2. The shard with the log stores the recent changes in time order. Outboxes wait until then.
 *   3. Each shard confirms that step 1 is durable. If one does not, the history is discarded.
 *
 * A watch in a namespace's own history then has to be registered on the meta shard, from which all
 * shards learn what to store. Until then it is unconfirmed, and the next stream starts it again.
 */
import { shardDownError } from "../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { namespaceOfScope, scopesOverlap } from "../../models/documents/change-scope.ts";
import type { WatchedScope } from "../../models/documents/change-scope.ts";
import { nextChangeNumber } from "../../models/documents/changes.ts";
import type { EncodedRecentChanges } from "../../models/documents/recent-changes-codec.ts";
import { RENEW_MS } from "../../engine/documents/change-feeds.ts";
import { historyMovedError } from "../../models/documents/namespace-histories.ts";
import { sharedChangeLog } from "../../models/documents/rows.ts";
import {
  CHANGE_RETENTION_MS,
  CONFIRM_MS,
  confirmedWatches,
  historyStartOf,
} from "../../models/documents/watched-scopes.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { executeWithoutQuotas, withoutQuotas } from "../links/local-shard.ts";
import type { ChangeStreamOutbox } from "./change-outbox.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";

/**
 * The size limit for the recent changes of all shards together, which are stored in one operation.
 */
const BYTES_MAX = 16 * 1024 * 1024;
const REPLY_MS_MAX = 10_000;

interface Calls {
  handOver(scope: WatchedScope, bytesMax: number, historyId?: number): EncodedRecentChanges;
  register(scope: WatchedScope, historyId: number, until: number): void;
  confirm(scope: WatchedScope): void;
}

export class ChangeHistoryStarter {
  readonly #host: BucketShardDependencies;
  readonly #outbox: ChangeStreamOutbox;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * The watched scopes whose change history this shard is still collecting. Each promise
   * resolves to the number of the first change that counts as new.
   */
  readonly #begun = new Map<WatchedScope, Promise<number | undefined>>();
  /** For each scope, resolves when this shard's handover of its recent changes is durable. */
  readonly #handovers = new Map<WatchedScope, Promise<void>>();
  /** The new watches that some shard may not have received yet. */
  readonly #unconfirmed = new Map<Promise<unknown>, WatchedScope>();

  constructor(host: BucketShardDependencies, outbox: ChangeStreamOutbox) {
    this.#host = host;
    this.#outbox = outbox;
    this.#service = host.links.offer<Calls>("first watch", {
      handOver: (_from, ...args) => this.#handOver(...args),
      register: async (...[, scope, id, until]) => {
        await executeWithoutQuotas(host.shard, (tx) => {
          this.#checkHistory(scope, id);
          host.parts.changes.storeUntil(tx, scope, until);
          tx.onDurable(() => host.parts.changes.onStored(sharedChangeLog));
        });
      },
      confirm: (_from, scope) => {
        const durable = this.#handovers.get(scope);
        this.#handovers.delete(scope);
        return durable ?? Promise.reject(shardDownError(host.links.own));
      },
    });
  }

  /** Whether the history of a scope in the namespace, or of the whole database, is being started. */
  isStarting(namespace: string): boolean {
    return [...this.#begun.keys()].some((scope) => scopesOverlap(scope, namespace));
  }

  /**
   * Starts watching a scope whose log is on this shard. Resolves with the number of the first
   * change that counts as new. Returns undefined if a feed can open without the other shards.
   */
  begin(scope: WatchedScope, withRecent: boolean): Promise<number | undefined> | undefined {
    const { parts, catalog, shard } = this.#host;
    const { rows: log, id } = parts.changes.histories.logOf(shard.tip, scope);
    const isShared = log === sharedChangeLog;
    if (isShared && !withRecent) return undefined;
    const [other, earlier] = [...this.#begun].find(([each]) => scopesOverlap(scope, each)) ?? [];
    if (other === scope) return earlier;
    if (earlier !== undefined) return earlier.then(() => this.begin(scope, withRecent));
    const isReady = isShared
      ? parts.changes.retainedHistory(scope) !== undefined || !catalog.wasSent
      : historyStartOf(confirmedWatches(shard.tip, log, shard.now), scope) !== undefined;
    if (isReady) return undefined;
    const work = isShared ? this.#beginShared(scope) : this.#beginOwn(scope, id, withRecent);
    const begun = work.finally(() => this.#begun.delete(scope));
    this.#begun.set(scope, begun);
    return begun;
  }

  /**
   * Waits for `own` and the confirmations of overlapping watches. A watch is visible before a slow
   * shard has it, and a second stream that relied on it would miss that shard's changes.
   */
  async confirmed(scope: WatchedScope, own: Promise<void> | undefined): Promise<void> {
    const earlier = [...this.#unconfirmed].filter(([, other]) => scopesOverlap(scope, other));
    if (own !== undefined) {
      this.#unconfirmed.set(own, scope);
      await own.finally(() => this.#unconfirmed.delete(own));
    }
    await Promise.allSettled(earlier.map(([confirmation]) => confirmation));
  }

  /** Extends a watch in a namespace's history in the background, at most once an hour. */
  renew(scope: WatchedScope): void {
    const { parts, shard } = this.#host;
    const { rows, id } = parts.changes.histories.logOf(shard.tip, scope);
    const watched = confirmedWatches(shard.tip, rows, shard.now);
    if ((watched.get(scope)?.until ?? 0) >= shard.now + CHANGE_RETENTION_MS) return;
    if (historyStartOf(watched, scope) === undefined) return;
    this.#register(scope, id)
      .then((until) => this.#write(scope, (tx) => parts.changes.confirmWatch(tx, scope, until)))
      // The feed tries again in an hour.
      .catch(() => {});
  }

  async #beginShared(scope: WatchedScope): Promise<number> {
    const { shard, parts } = this.#host;
    const shards = this.#otherShards;
    const first = await this.#outbox.delayChangesUntil(this.#store(scope, shards));
    if (!(await this.#isHandedOver(scope, shards)))
      await this.#write(scope, (tx) => parts.changes.forgetPast(tx, scope));
    await shard.tipDurable();
    return first;
  }

  async #beginOwn(
    scope: WatchedScope,
    id: number,
    withRecent: boolean,
  ): Promise<number | undefined> {
    const { shard, links, parts } = this.#host;
    const { changes } = parts;
    const starting = links.whenUp(META_SHARD);
    if (starting !== undefined) await starting;
    const shards = withRecent ? this.#otherShards : [];
    const resume = changes.histories.pause(id);
    const first = await this.#store(scope, shards, shard.now + CONFIRM_MS).finally(resume);
    const isComplete = withRecent && (await this.#isHandedOver(scope, shards));
    const until = await this.#register(scope, id);
    await this.#write(scope, (tx) => {
      if (!isComplete) changes.forgetPast(tx, scope);
      changes.confirmWatch(tx, scope, until);
    });
    return first;
  }

  /** Has the meta shard tell all shards to store the scope's changes. Returns the watch's end. */
  async #register(scope: WatchedScope, id: number): Promise<number> {
    const { shard, clock } = this.#host;
    const until = shard.now + CHANGE_RETENTION_MS + RENEW_MS;
    const reply = this.#service.call(META_SHARD, "register", scope, id, until).then(() => true);
    if (!(await awaitWithTimeout(clock, CONFIRM_MS / 2, reply))) throw shardDownError(META_SHARD);
    return until;
  }

  get #otherShards(): number[] {
    const { links, routes } = this.#host;
    const all = new Set([META_SHARD, ...routes.map.shards, ...links.others]);
    return [...all].filter((each) => each !== links.own);
  }

  async #isHandedOver(scope: WatchedScope, shards: readonly number[]): Promise<boolean> {
    const confirmed = shards.map((each) => this.#service.call(each, "confirm", scope));
    return (await this.#replies(confirmed)) !== undefined;
  }

  async #store(scope: WatchedScope, shards: readonly number[], until?: number): Promise<number> {
    const { shard, parts } = this.#host;
    const { rows: log, id } = parts.changes.histories.logOf(shard.tip, scope);
    const bytesMax = BYTES_MAX / shards.length;
    // Choose the time from which changes count as new rather than as history. Writes that are in
    // progress, or that arrive before the shards reply, count as new.
    const { pendingSince = shard.now + 1 } = parts.changes;
    shard.notBefore(pendingSince);
    const handed = shards.map((each) => this.#service.call(each, "handOver", scope, bytesMax, id));
    const others = (await this.#replies(handed)) ?? [{ rows: [], lostAt: shard.now }];
    const storesRecent = shards.length > 0 || log === sharedChangeLog;
    const options = { others, until, storesRecent: storesRecent && !parts.isDiskFull() };
    return this.#write(scope, (tx) => {
      let newCount = 0;
      parts.changes.watch(tx, scope, {
        ...options,
        onRecent: (stored) => {
          const first = stored.findIndex(({ time }) => time >= pendingSince);
          newCount = first === -1 ? 0 : stored.length - first;
        },
      });
      return nextChangeNumber(tx, log) - newCount;
    });
  }

  async #handOver(scope: WatchedScope, bytesMax: number, id = 0): Promise<EncodedRecentChanges> {
    const { shard, parts } = this.#host;
    this.#handovers.delete(scope);
    const part = await this.#write(scope, (tx) => {
      this.#checkHistory(scope, id);
      return parts.changes.handOver(tx, scope, bytesMax);
    });
    const durable = shard.tipDurable();
    durable.catch(() => {});
    this.#handovers.set(scope, durable);
    return part;
  }

  /** Throws unless this shard sends the scope's changes to the caller's log. */
  #checkHistory(scope: WatchedScope, id: number): void {
    const known = this.#host.parts.changes.histories.of(scope)?.id ?? 0;
    if (known !== id) throw historyMovedError(namespaceOfScope(scope));
  }

  /** Returns all replies, or undefined if a call fails or times out. */
  #replies<T>(calls: readonly Promise<T>[]): Promise<T[] | undefined> {
    return awaitWithTimeout(
      this.#host.clock,
      REPLY_MS_MAX,
      Promise.all(calls).catch(() => undefined),
    );
  }

  async #write<T>(scope: WatchedScope, operation: (tx: Transaction) => T): Promise<T> {
    const { shard } = this.#host;
    this.#outbox.isBeginning = true;
    try {
      const result = withoutQuotas(shard, () => shard.run(operation));
      void this.confirmed(scope, this.#host.feed.takeConfirmation());
      return result;
    } catch (error) {
      if (!(error instanceof RowsLockedError)) throw error;
      return error.rerun(() => this.#write(scope, operation));
    } finally {
      this.#outbox.isBeginning = false;
    }
  }
}
