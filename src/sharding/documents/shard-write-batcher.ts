/**
 * Batches the statements of one command, such as a bulk update, that run on other shards. Each
 * shard runs them in one session and replies before they are durable. The batch waits for
 * durability only once, at its end.
 */
import { must } from "../../base/assert.ts";
import { getOrCreate } from "../../base/maps.ts";
import { lostResponseError } from "../../cluster/shard-link.ts";
import { createPerShardArray } from "../../cluster/shard-link-manager.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { allSettledOrThrow } from "../../engine/common/all-settled-or-throw.ts";
import type { WriteBatchTask } from "../../engine/documents/document-calls.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import { EarlierStatements } from "../../engine/documents/earlier-statements.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { BucketTrafficTracker } from "./bucket-traffic.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";

type BatcherDependencies = DocumentShardDependencies & { readonly traffic: BucketTrafficTracker };

interface Calls {
  /** Waits until the batch's writes on this shard are durable. */
  sync(batch: number, isLast: boolean): void;
}

export interface StatementBatch {
  readonly id: number;
  /** The shards that the batch has used, each with the link on which its statements were sent. */
  readonly links: Map<number, object | undefined>;
  lastShard: number | undefined;
  /**
   * Resolves when all waits for durability that were started during the batch have finished. It
   * stays rejected if a write was lost.
   */
  synced: Promise<void> | undefined;
}

interface ServedBatch {
  readonly context: SessionCallContext;
  readonly earlier: EarlierStatements;
}

export class ShardWriteBatcher {
  readonly #host: BatcherDependencies;
  readonly #service: ShardRpcClient<Calls>;
  readonly #open = new Map<object, StatementBatch>();
  /**
   * For each session with batches whose client asked for no acknowledgement, a promise that
   * resolves when those batches are durable or have failed.
   */
  readonly #unsynced = new Map<object, Promise<void>>();
  /** The batches that run on this shard, by calling process and batch id. */
  readonly #served = createPerShardArray(() => new Map<number, ServedBatch>());
  #lastId = 0;

  constructor(host: BatcherDependencies) {
    this.#host = host;
    this.#service = host.links.offer<Calls>("write batches", {
      sync: async (from, batch, isLast) => {
        const served = this.#served[from]?.get(batch);
        if (isLast) this.#served[from]?.delete(batch);
        await Promise.all([served?.context.settled(), served?.earlier.durable]);
      },
    });
    host.links.onDown((other) => this.#served[other]?.clear());
  }

  /**
   * Runs the task's statements as one batch and, if the client wants an acknowledgement, waits
   * until they are durable. Implements Documents.batching().
   */
  run<T>(context: SessionCallContext, { run, isAcknowledged }: WriteBatchTask<T>): MaybePromise<T> {
    const batch = { id: ++this.#lastId, links: new Map(), lastShard: undefined, synced: undefined };
    let result: MaybePromise<T> | undefined;
    this.#open.set(context.sessionKey, batch);
    try {
      result = run();
    } finally {
      if (!(result instanceof Promise)) this.#open.delete(context.sessionKey);
    }
    if (!(result instanceof Promise)) return result;
    return result.finally(() => {
      this.#open.delete(context.sessionKey);
      const ends = [...batch.links.keys()].map((shard) => this.#sync(batch, shard, true));
      const ended = allSettledOrThrow([...ends, Promise.resolve(batch.synced)]);
      return isAcknowledged ? ended : this.#endLater(context, ended);
    });
  }

  of(context: SessionCallContext): StatementBatch | undefined {
    return this.#open.size === 0 ? undefined : this.#open.get(context.sessionKey);
  }

  /**
   * Returns the promise, if any, that a call must await to see the session's unacknowledged writes.
   */
  unsynced(context: SessionCallContext): Promise<void> | undefined {
    if (this.#unsynced.size === 0 || this.#open.has(context.sessionKey)) return undefined;
    return this.#unsynced.get(context.sessionKey);
  }

  /**
   * Returns the promise, if any, that the batch's next statement must await before it runs on
   * `shard`. If changes are watched, it waits until the writes on the previously used shard are
   * durable, so that change streams keep the batch's order. It also waits for those on `shard` if
   * its leader is about to change.
   */
  switchTo(batch: StatementBatch, shard: number): Promise<void> | undefined {
    const { parts, links } = this.#host;
    const { lastShard = shard } = batch;
    const syncOn = (each: number, isLast: boolean): void => {
      const sync = () => (batch.links.has(each) ? this.#sync(batch, each, isLast) : undefined);
      batch.synced = Promise.resolve(batch.synced).then(sync);
    };
    batch.lastShard = shard;
    if (lastShard !== shard && parts.changes.hasWatchedScopes) syncOn(lastShard, false);
    if (links.whenUp(shard) !== undefined) syncOn(shard, true);
    return batch.synced;
  }

  /**
   * Records that a statement is about to be sent to `shard`. Throws if the link has changed,
   * because earlier statements may have been lost.
   */
  use(batch: StatementBatch, shard: number): void {
    const link = this.#host.links.linkToken(shard);
    if (link !== (batch.links.get(shard) ?? link)) throw lostResponseError();
    if (link !== undefined) batch.links.set(shard, link);
  }

  /** Returns the context in which this shard runs the statements of a batch. */
  contextOf(from: number, batch: number, namespace: string): SessionCallContext {
    const open = () => ({
      context: this.#host.openSession().context,
      earlier: new EarlierStatements(),
    });
    const served = getOrCreate(must(this.#served[from]), batch, open);
    const context = served.context.inNamespace(namespace);
    served.earlier.add(context);
    // Read the newest state, because an earlier batch of the same client may not be durable yet.
    context.seeNewest();
    return context;
  }

  async #sync(batch: StatementBatch, shard: number, isLast = false): Promise<void> {
    this.use(batch, shard);
    if (isLast) batch.links.delete(shard);
    await this.#host.traffic.trackWrite("", this.#service.call(shard, "sync", batch.id, isLast));
  }

  #endLater(context: SessionCallContext, ended: Promise<unknown>): void {
    const all = Promise.allSettled([this.#unsynced.get(context.sessionKey), ended]).then(
      (): void => {
        return void (
          this.#unsynced.get(context.sessionKey) === all &&
          this.#unsynced.delete(context.sessionKey)
        );
      },
    );
    this.#unsynced.set(context.sessionKey, all);
  }
}
