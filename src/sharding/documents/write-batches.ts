/**
 * The statements of one command, such as a bulk update, on other shards. Each shard runs them in
 * one session and answers before they are durable. The batch waits for that once, at its end.
 */
import { must } from "../../base/assert.ts";
import { getOrCreate } from "../../base/maps.ts";
import { lostAnswer } from "../../cluster/link.ts";
import { byProcess } from "../../cluster/links.ts";
import type { Service } from "../../cluster/links.ts";
import { allEnded } from "../../engine/common/all-ended.ts";
import type { BatchWork } from "../../engine/documents/document-calls.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import type { CallContext } from "../../engine/sessions/call-context.ts";
import type { BucketTraffic } from "./bucket-traffic.ts";
import type { DocumentsHost } from "./documents-host.ts";

type BatchesHost = DocumentsHost & { readonly traffic: BucketTraffic };

interface Calls {
  /** Ends when the batch's writes on this shard are durable. */
  sync(batch: number, isLast: boolean): void;
}

export interface Batch {
  readonly id: number;
  /** The shards that it has used, each with its link at that time. */
  readonly links: Map<number, object | undefined>;
  lastShard: number | undefined;
  /** Of the shards before the last one. It stays rejected when a write was lost. */
  synced: Promise<void> | undefined;
}

export class WriteBatches {
  readonly #host: BatchesHost;
  readonly #service: Service<Calls>;
  readonly #open = new Map<object, Batch>();
  /** The ends of batches whose clients have not waited for them. */
  readonly #unsynced = new Map<object, Promise<void>>();
  /** By process and batch. */
  readonly #served = byProcess(() => new Map<number, CallContext>());
  #lastId = 0;

  constructor(host: BatchesHost) {
    this.#host = host;
    this.#service = host.links.offer<Calls>("write batches", {
      sync: (from, batch, isLast) => {
        const context = this.#served[from]?.get(batch);
        if (isLast) this.#served[from]?.delete(batch);
        return context?.settled();
      },
    });
    host.links.onDown((other) => this.#served[other]?.clear());
  }

  /** See Documents.batching(). */
  run<T>(context: CallContext, { run, isAcknowledged }: BatchWork<T>): MaybePromise<T> {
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
      const ended = allEnded([...ends, Promise.resolve(batch.synced)]);
      return isAcknowledged ? ended : this.#endLater(context, ended);
    });
  }

  of(context: CallContext): Batch | undefined {
    return this.#open.size === 0 ? undefined : this.#open.get(context.sessionKey);
  }

  /** What a call must wait for to see the session's earlier writes. */
  unsynced(context: CallContext): Promise<void> | undefined {
    if (this.#unsynced.size === 0 || this.#open.has(context.sessionKey)) return undefined;
    return this.#unsynced.get(context.sessionKey);
  }

  /**
   * What a statement must wait for: so that change streams have the order of the batch, and when
   * its shard is about to get another leader.
   */
  turnTo(batch: Batch, shard: number): Promise<void> | undefined {
    const { parts, links } = this.#host;
    const { lastShard = shard } = batch;
    const syncOn = (each: number, isLast: boolean): void => {
      const sync = () => (batch.links.has(each) ? this.#sync(batch, each, isLast) : undefined);
      batch.synced = Promise.resolve(batch.synced).then(sync);
    };
    batch.lastShard = shard;
    if (lastShard !== shard && parts.changes.isKeeping) syncOn(lastShard, false);
    if (links.whenUp(shard) !== undefined) syncOn(shard, true);
    return batch.synced;
  }

  /** Before a statement is sent. Throws if the shard may have lost earlier ones. */
  use(batch: Batch, shard: number): void {
    const link = this.#host.links.to(shard);
    if (link !== (batch.links.get(shard) ?? link)) throw lostAnswer();
    if (link !== undefined) batch.links.set(shard, link);
  }

  /** On the shard that runs the statements. */
  contextOf(from: number, batch: number, namespace: string): CallContext {
    const open = () => this.#host.openSession().context;
    const context = getOrCreate(must(this.#served[from]), batch, open).inNamespace(namespace);
    // An earlier batch of the same client may not be durable yet.
    context.seeNewest();
    return context;
  }

  async #sync(batch: Batch, shard: number, isLast = false): Promise<void> {
    this.use(batch, shard);
    if (isLast) batch.links.delete(shard);
    await this.#host.traffic.writing("", this.#service.call(shard, "sync", batch.id, isLast));
  }

  #endLater(context: CallContext, ended: Promise<unknown>): void {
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
