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
import type { Session } from "../../engine/sessions/session.ts";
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
  readonly #open = new Map<Session, Batch>();
  /** The ends of batches whose clients have not waited for them. */
  readonly #unsynced = new Map<Session, Promise<void>>();
  /** By process and batch. */
  readonly #served = byProcess(() => new Map<number, Session>());
  #lastId = 0;

  constructor(host: BatchesHost) {
    this.#host = host;
    this.#service = host.links.offer<Calls>("write batches", {
      sync: (from, batch, isLast) => {
        const session = this.#served[from]?.get(batch);
        if (isLast) this.#served[from]?.delete(batch);
        return session?.settled();
      },
    });
    host.links.onDown((other) => this.#served[other]?.clear());
  }

  /** See Documents.batching(). */
  run<T>(session: Session, { run, isAcknowledged }: BatchWork<T>): MaybePromise<T> {
    const batch = { id: ++this.#lastId, links: new Map(), lastShard: undefined, synced: undefined };
    let result: MaybePromise<T> | undefined;
    this.#open.set(session, batch);
    try {
      result = run();
    } finally {
      if (!(result instanceof Promise)) this.#open.delete(session);
    }
    if (!(result instanceof Promise)) return result;
    return result.finally(() => {
      this.#open.delete(session);
      const ends = [...batch.links.keys()].map((shard) => this.#sync(batch, shard, true));
      const ended = allEnded([...ends, Promise.resolve(batch.synced)]);
      return isAcknowledged ? ended : this.#endLater(session, ended);
    });
  }

  of(session: Session): Batch | undefined {
    return this.#open.size === 0 ? undefined : this.#open.get(session);
  }

  /** What a call must wait for to see the session's earlier writes. */
  unsynced(session: Session): Promise<void> | undefined {
    if (this.#unsynced.size === 0 || this.#open.has(session)) return undefined;
    return this.#unsynced.get(session);
  }

  /**
   * What a statement must wait for: so that change streams have the order of the batch, and when
   * its shard is about to get another leader.
   */
  turnTo(batch: Batch, shard: number): Promise<void> | undefined {
    const [{ parts, links }, { lastShard = shard }] = [this.#host, batch];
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
  sessionOf(from: number, batch: number, namespace: string): Session {
    const session = getOrCreate(must(this.#served[from]), batch, () => this.#host.openSession());
    if (session.namespaceName !== namespace) session.enterNamespace(namespace);
    // An earlier batch of the same client may not be durable yet.
    session.seeNewest();
    return session;
  }

  async #sync(batch: Batch, shard: number, isLast = false): Promise<void> {
    this.use(batch, shard);
    if (isLast) batch.links.delete(shard);
    await this.#host.traffic.writing("", this.#service.call(shard, "sync", batch.id, isLast));
  }

  #endLater(session: Session, ended: Promise<unknown>): void {
    const all = Promise.allSettled([this.#unsynced.get(session), ended]).then((): void => {
      return void (this.#unsynced.get(session) === all && this.#unsynced.delete(session));
    });
    this.#unsynced.set(session, all);
  }
}
