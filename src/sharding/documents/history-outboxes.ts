/**
 * Sends changes to their namespace's history, if that is on another shard: those of moved and
 * divided buckets, and the meta shard's changes of definitions. Each history has its own outbox, so
 * a shard that is down delays no other tenant.
 *
 * A write is acknowledged when its changes have their numbers in the history, which keeps the order
 * of a client's writes. It does not wait until they are durable there, because two shards that
 * send to each other would deadlock. The outbox keeps the changes until then.
 */
import { must } from "../../base/assert.ts";
import { keyFromBytes, keyToBytes } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { getOrCreate } from "../../base/maps.ts";
import { notRunError } from "../../base/outcome.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { nextChangeNumber, prepareForeignChange } from "../../models/documents/changes.ts";
import {
  firstUnsentNumber,
  historyMovedError,
  isOutboxEmpty,
  trimOutbox,
} from "../../models/documents/namespace-histories.ts";
import type {
  HistoryPlacement,
  NamespaceHistories,
} from "../../models/documents/namespace-histories.ts";
import { historyRows } from "../../models/documents/rows.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { OperationTransaction } from "../../shard/operation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { withoutQuotas } from "../links/local-shard.ts";
import type { BucketShardDependencies } from "./bucket-shard-server.ts";
import { OUTBOX_WAIT_MS_MAX, positionOf, readOutboxBatch } from "./change-outbox.ts";
import type { ChangeStreamOutbox, OutboxChange } from "./change-outbox.ts";
import { callHistoryShard } from "./call-history-shard.ts";

interface Delivery extends Pick<HistoryPlacement, "id" | "namespace"> {
  /** The position of the sender's previous change, which a restart of the receiver may have lost. */
  readonly after: Key;
  readonly changes: readonly OutboxChange[];
}

interface Calls {
  collect(delivery: Delivery): void;
  /** Like collect(), but replies when the history is durable. */
  confirm(delivery: Delivery): void;
}

interface Sender extends Pick<HistoryPlacement, "id" | "namespace"> {
  /** Changes with lower numbers are in this shard's log, and may be sent. */
  logged: number;
  /** The end of the changes that the history has numbered, and the position of the last one. */
  delivered: { readonly end: number; readonly after: Key };
  sending: Promise<void> | undefined;
  isFlushing: boolean;
  /** Whether a write has waited in vain. Later writes do not wait until a delivery succeeds. */
  isOverdue: boolean;
}

const nothingDelivered = { end: 0, after: "" };

export class HistoryOutboxes {
  readonly #host: BucketShardDependencies;
  readonly #histories: NamespaceHistories;
  readonly shared: ChangeStreamOutbox;
  readonly #service: ShardRpcClient<Calls>;
  /** The outboxes that have changes, by the id of their history. */
  readonly #senders = new Map<number, Sender>();

  constructor(host: BucketShardDependencies, shared: ChangeStreamOutbox) {
    const { links, shard, parts } = (this.#host = host);
    this.#histories = parts.changes.histories;
    this.shared = shared;
    const collect = (from: number, delivery: Delivery): void => {
      // This shard's own waiting changes are older.
      this.drainLocally(delivery.namespace);
      this.#write((tx) => this.#collect(tx, from, delivery));
    };
    this.#service = links.offer<Calls>("history changes", {
      collect,
      confirm: (from, delivery) => {
        collect(from, delivery);
        return shard.tipDurable();
      },
    });
    this.#recover();
    shard.attach({ rebuild: () => host.clock.soon(() => this.#recover()) });
    // Send at once, so that a drop precedes the writes to a new bucket of the same name.
    links.onUp(() => {
      for (const sender of this.#senders.values()) this.#deliver(sender).catch(() => {});
    });
  }

  /** See CrossShardHooks.copying(). */
  copying(operation: OperationTransaction): (() => Promise<void>) | undefined {
    const { queued } = this.#histories;
    if (queued.size === 0) return undefined;
    const ends = [...queued]
      .flatMap((namespace) => this.#histories.of(namespace) ?? [])
      .map((each) => [each, nextChangeNumber(operation, historyRows(each.id).outbox)] as const);
    queued.clear();
    return async () => {
      const { traffic, shard } = this.#host;
      traffic.announce(shard.tipDurable());
      await Promise.all(ends.map(([each, end]) => this.#awaitDelivery(this.#wake(each, end))));
    };
  }

  /** Resolves when the logged changes of a namespace, or of all, are durable in their logs. */
  async flush(namespace?: string): Promise<void> {
    const senders = [...this.#senders.values()].filter(
      (each) => namespace === undefined || each.namespace === namespace,
    );
    await Promise.all([this.shared.send(), ...senders.map((each) => this.#flush(each))]);
  }

  /** Like flush(), but waits for a restarting shard. Returns undefined if nothing is to be sent. */
  catchUp(): Promise<unknown> | undefined {
    if (this.#senders.size === 0) return this.shared.catchUp();
    const flushes = Array.from(this.#senders.values(), async (sender) => {
      const placement = this.#placementOf(sender);
      if (placement !== undefined) await this.#host.links.whenUp(placement.shard);
      await this.#flush(sender);
    });
    return Promise.all([this.shared.catchUp(), ...flushes]);
  }

  /** If the history is on this shard, moves a batch there from the outbox, and returns true. */
  drainLocally(namespace: string): boolean {
    const { shard, links } = this.#host;
    const placement = this.#histories.of(namespace);
    if (!placement || !this.#histories.writableLog(shard.tip, placement)) return false;
    const { id } = placement;
    if (isOutboxEmpty(shard.tip, id)) return true;
    this.#write((tx) => {
      const { outbox } = historyRows(id);
      const range = [firstUnsentNumber(tx, id), nextChangeNumber(tx, outbox)] as const;
      const { changes, end } = readOutboxBatch(tx, outbox, range);
      this.#collect(tx, links.own, { id, namespace, after: "", changes });
      trimOutbox(tx, id, end);
    });
    return true;
  }

  #recover(): void {
    const { shard, links } = this.#host;
    for (const placement of links.isClosed ? [] : this.#histories.all) {
      if (isOutboxEmpty(shard.durable, placement.id)) continue;
      this.#wake(placement, nextChangeNumber(shard.durable, historyRows(placement.id).outbox));
    }
  }

  #wake({ id, namespace }: HistoryPlacement, logged: number): Sender {
    const sender = getOrCreate(this.#senders, id, (): Sender => {
      const idle = { sending: undefined, isFlushing: false, isOverdue: false };
      return { id, namespace, logged, delivered: nothingDelivered, ...idle };
    });
    sender.logged = Math.max(sender.logged, logged);
    if (sender.isFlushing) return sender;
    sender.isFlushing = true;
    void this.#host.tasks.retryUntilDone("Sending changes to their history", async () => {
      do await this.#flush(sender);
      while (this.#firstUnsent(sender) < sender.logged);
      this.#senders.delete(id);
    });
    return sender;
  }

  async #awaitDelivery(sender: Sender): Promise<void> {
    if (sender.isOverdue) return;
    const ended = Promise.allSettled([this.#deliver(sender)]);
    if (!(await awaitWithTimeout(this.#host.clock, OUTBOX_WAIT_MS_MAX, ended)))
      sender.isOverdue = true;
  }

  async #flush(sender: Sender): Promise<void> {
    const { shard } = this.#host;
    const { id, logged } = sender;
    do {
      await this.#deliver(sender);
      const { end, after } = sender.delivered;
      if (end <= this.#firstUnsent(sender)) await shard.tipDurable();
      else {
        await this.#call(sender, "confirm", { after, changes: [] });
        await this.#trim(sender, end);
      }
    } while (this.#senders.has(id) && this.#firstUnsent(sender) < logged);
  }

  async #trim(sender: Sender, end: number): Promise<void> {
    const { outbox } = historyRows(sender.id);
    while (this.#firstUnsent(sender) < end) {
      this.#write((tx) => {
        const batch = readOutboxBatch(tx, outbox, [this.#firstUnsent(sender), end]);
        trimOutbox(tx, sender.id, batch.end);
      });
      if (this.#firstUnsent(sender) < end) await nextSlice(this.#host.clock);
    }
  }

  async #deliver(sender: Sender): Promise<void> {
    // Yield first, so that the changes of all operations in a log record are sent in one batch.
    await Promise.resolve();
    for (const { logged } = sender; this.#firstUndelivered(sender) < logged;) {
      await (sender.sending ??= this.#sendBatch(sender).finally(
        () => (sender.sending = undefined),
      ));
    }
    sender.isOverdue = false;
  }

  async #sendBatch(sender: Sender): Promise<void> {
    const { shard, clock } = this.#host;
    if (this.drainLocally(sender.namespace)) return nextSlice(clock);
    // The namespace's earlier changes are in the outbox of the shared log.
    if (this.#placementOf(sender)?.isShared) await this.shared.send();
    const first = this.#firstUndelivered(sender);
    if (first >= sender.logged) return undefined;
    const { outbox } = historyRows(sender.id);
    const { changes, end } = readOutboxBatch(shard.tip, outbox, [first, sender.logged]);
    await this.#call(sender, "collect", { after: sender.delivered.after, changes });
    sender.delivered = { end, after: positionOf(must(changes.at(-1))) };
    return undefined;
  }

  async #call(
    sender: Sender,
    name: keyof Calls,
    batch: Pick<Delivery, "after" | "changes">,
  ): Promise<void> {
    const { id, namespace } = sender;
    try {
      await callHistoryShard(this.#host, { scope: namespace }, async (shard) => {
        if (this.#placementOf(sender) === undefined) return;
        await this.#service.call(shard, name, { id, namespace, ...batch });
      });
    } catch (error) {
      sender.delivered = nothingDelivered;
      throw error;
    }
  }

  #collect(tx: Transaction, from: number, delivery: Delivery): void {
    const placement = this.#placementOf(delivery);
    const log = placement && this.#histories.writableLog(tx, placement);
    if (log === undefined) throw historyMovedError(delivery.namespace);
    const key = historyRows(delivery.id).collectedKeyOf(from);
    const last = keyFromBytes(tx.get(key) ?? Buffer.alloc(0));
    if (last < delivery.after) throw notRunError("Earlier changes were lost: send them again");
    const fresh = delivery.changes.filter((change) => positionOf(change) > last);
    if (fresh.length === 0) return;
    const rows = fresh.map(([, row]) => prepareForeignChange(row));
    this.#host.parts.changes.addPrepared(tx, rows, log);
    tx.put(key, keyToBytes(positionOf(must(fresh.at(-1)))));
  }

  #firstUndelivered(sender: Sender): number {
    return Math.max(sender.delivered.end, this.#firstUnsent(sender));
  }

  #firstUnsent(sender: Sender): number {
    const isExpired = this.#placementOf(sender) === undefined;
    return isExpired ? Infinity : firstUnsentNumber(this.#host.shard.tip, sender.id);
  }

  #placementOf({ id, namespace }: Sender | Delivery): HistoryPlacement | undefined {
    const placement = this.#histories.of(namespace);
    return placement?.id === id ? placement : undefined;
  }

  /** Bypasses backpressure, because an exclusive transaction here may be waiting for the sender. */
  #write(operation: (tx: Transaction) => void): void {
    const { shard } = this.#host;
    withoutQuotas(shard, () => shard.run(operation));
  }
}
