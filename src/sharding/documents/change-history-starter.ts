/**
 * Starts the change history of a scope that a change stream watches for the first time. Its recent
 * changes exist only in each shard's memory, and are collected in three steps:
 *
 *   1. The other shards send their recent changes, and use their outboxes for later changes.
 *   2. The meta shard stores the recent changes in time order. Outboxes wait until then.
 *   3. Each shard confirms that step 1 is durable. If one does not, the history is discarded.
 */
import { shardDownError } from "../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import { scopesOverlap } from "../../models/documents/change-scope.ts";
import type { WatchedScope } from "../../models/documents/change-scope.ts";
import { readChangesFrom, nextChangeNumber } from "../../models/documents/changes.ts";
import type { EncodedRecentChanges } from "../../models/documents/recent-changes-codec.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import { RowsLockedError } from "../../shard/cross-shard-hooks.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { withoutQuotas } from "../links/local-shard.ts";
import type { ChangeStreamOutbox } from "./change-outbox.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";

/**
 * The size limit for the recent changes of all shards together, which are stored in one operation.
 */
const BYTES_MAX = 16 * 1024 * 1024;
const REPLY_MS_MAX = 10_000;

interface Calls {
  handOver(scope: WatchedScope, bytesMax: number): EncodedRecentChanges;
  confirm(scope: WatchedScope): void;
}

export class ChangeHistoryStarter {
  readonly #host: BucketShardDependencies;
  readonly #outbox: ChangeStreamOutbox;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * The watched scopes whose change history the meta shard is still collecting. Each promise
   * resolves to the number of the first change that counts as new.
   */
  readonly #begun = new Map<WatchedScope, Promise<number>>();
  /** For each scope, resolves when this shard's handover of its recent changes is durable. */
  readonly #handovers = new Map<WatchedScope, Promise<void>>();

  constructor(host: BucketShardDependencies, outbox: ChangeStreamOutbox) {
    this.#host = host;
    this.#outbox = outbox;
    this.#service = host.links.offer<Calls>("first watch", {
      handOver: (_from, scope, bytesMax) => this.#handOver(scope, bytesMax),
      confirm: (_from, scope) => {
        const durable = this.#handovers.get(scope);
        this.#handovers.delete(scope);
        return durable ?? Promise.reject(shardDownError(host.links.own));
      },
    });
  }

  /** Implements DocumentRouter.beginWatch() on the meta shard. */
  begin(scope: WatchedScope): Promise<number> | undefined {
    const { parts, catalog, shard } = this.#host;
    const [other, earlier] = [...this.#begun].find(([each]) => scopesOverlap(scope, each)) ?? [];
    if (other === scope) return earlier;
    if (earlier !== undefined) {
      return earlier.then(() => this.begin(scope) ?? nextChangeNumber(shard.tip));
    }
    if (parts.changes.retainedHistory(scope) !== undefined || !catalog.wasSent) return undefined;
    const begun = this.#begin(scope).finally(() => this.#begun.delete(scope));
    this.#begun.set(scope, begun);
    return begun;
  }

  async #begin(scope: WatchedScope): Promise<number> {
    const { links, routes, shard, parts } = this.#host;
    const all = new Set([...routes.map.shards, ...links.others]);
    const shards = [...all].filter((each) => each !== META_SHARD);
    const first = await this.#outbox.delayChangesUntil(this.#store(scope, shards));
    const confirmed = shards.map((each) => this.#service.call(each, "confirm", scope));
    if ((await this.#replies(confirmed)) === undefined) {
      this.#write((tx) => parts.changes.forgetPast(tx, scope));
    }
    await shard.tipDurable();
    return first;
  }

  async #store(scope: WatchedScope, shards: readonly number[]): Promise<number> {
    const { shard, parts } = this.#host;
    const bytesMax = BYTES_MAX / shards.length;
    // Choose the time from which changes count as new rather than as history. Writes that are in
    // progress, or that arrive before the shards reply, count as new.
    const { pendingSince = shard.now + 1 } = parts.changes;
    shard.notBefore(pendingSince);
    const handed = shards.map((each) => this.#service.call(each, "handOver", scope, bytesMax));
    const others = (await this.#replies(handed)) ?? [{ rows: [], lostAt: shard.now }];
    const before = nextChangeNumber(shard.tip);
    const options = { others, storesRecent: !parts.isDiskFull() };
    this.#write((tx) => parts.changes.watch(tx, scope, options));
    for (const { number, time } of readChangesFrom(shard.tip, before + 1)) {
      if (time >= pendingSince) return number;
    }
    return nextChangeNumber(shard.tip);
  }

  async #handOver(scope: WatchedScope, bytesMax: number): Promise<EncodedRecentChanges> {
    const { shard, parts } = this.#host;
    try {
      const part = this.#write((tx) => parts.changes.handOver(tx, scope, bytesMax));
      const durable = shard.tipDurable();
      durable.catch(() => {});
      this.#handovers.set(scope, durable);
      return part;
    } catch (error) {
      if (!(error instanceof RowsLockedError)) throw error;
      return error.rerun(() => this.#handOver(scope, bytesMax));
    }
  }

  /** Returns all replies, or undefined if a call fails or times out. */
  #replies<T>(calls: readonly Promise<T>[]): Promise<T[] | undefined> {
    return awaitWithTimeout(
      this.#host.clock,
      REPLY_MS_MAX,
      Promise.all(calls).catch(() => undefined),
    );
  }

  #write<T>(operation: (tx: Transaction) => T): T {
    const { shard } = this.#host;
    this.#outbox.isBeginning = true;
    try {
      return withoutQuotas(shard, () => shard.run(operation));
    } finally {
      this.#outbox.isBeginning = false;
    }
  }
}
