/**
 * Sends watched changes to the shared change log of the meta shard. It serves the streams of the
 * whole database, and the namespaces without a history of their own (history-outboxes.ts).
 *
 * The change log of any other shard is only an outbox. That shard acknowledges a write when the
 * meta shard has its changes, so the stream keeps the order of a client's writes to several shards.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { assert, must } from "../../base/assert.ts";
import { keyFromBytes, keyToBytes, encodeKeyU48 } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import type { ShardRpcClient } from "../../cluster/shard-link-manager.ts";
import { META_SHARD } from "../../cluster/slot-map.ts";
import {
  copyChangesInRow,
  firstChangeNumberInRow,
  nextChangeNumber,
  prepareForeignChange,
  storedChangeTime,
} from "../../models/documents/changes.ts";
import { lastCollectedChangeKey, sharedChangeLog } from "../../models/documents/rows.ts";
import type { ChangeLogRows } from "../../models/documents/rows.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { OperationTransaction } from "../../shard/operation.ts";
import type { Transaction } from "../../shard/transaction.ts";
import type { ReadView } from "../../store/base-tree.ts";
import type { BucketTrafficTracker } from "./bucket-traffic.ts";
import type { DocumentShardDependencies } from "./document-shard-dependencies.ts";

/** The meta shard stores a batch in one operation. */
const BATCH_BYTES = 1024 * 1024;
const BATCH_CHANGES = 2_000;
/**
 * The longest time that a write waits for the meta shard to store its change events. The write is
 * then acknowledged anyway, and its events are sent later.
 */
export const OUTBOX_WAIT_MS_MAX = 2_000;

type Host = DocumentShardDependencies & { readonly traffic: BucketTrafficTracker };
export type OutboxChange = readonly [number: number, row: Buffer];

interface Calls {
  collect(changes: readonly OutboxChange[]): void;
}

export class ChangeStreamOutbox {
  /**
   * True while change-history-starter.ts runs an operation that starts a change history. That
   * operation may store changes although nothing is watched yet.
   */
  isBeginning = false;
  readonly #host: Host;
  readonly #service: ShardRpcClient<Calls>;
  /**
   * Changes numbered below `#logged` are in this shard's log. Changes below `#sent` are also on the
   * meta shard.
   */
  #logged: number;
  #sent = 0;
  #sending: Promise<void> | undefined;
  #isRetrying = false;
  /** The work that the meta shard must finish before it stores incoming changes. */
  readonly #earlier = new Set<Promise<unknown>>();

  constructor(host: Host) {
    this.#host = host;
    this.#logged = nextChangeNumber(host.shard.tip);
    this.#service = host.links.offer<Calls>("document changes", {
      collect: (from, batch) => this.#collect(from, batch),
    });
    host.links.onUp((other) => void (other === META_SHARD && this.#sendOrRetry()));
  }

  /**
   * Returns a function that sends the operation's changes to the meta shard, if it has any. See
   * CrossShardHooks.copying().
   */
  copying(operation: OperationTransaction): (() => Promise<void>) | undefined {
    const { parts, shard, clock, traffic } = this.#host;
    if (!parts.changes.hasWatchedScopes && !this.isBeginning) return undefined;
    const next = nextChangeNumber(operation);
    if (next === nextChangeNumber(shard.tip)) return undefined;
    return () => {
      this.#logged = Math.max(this.#logged, next);
      traffic.announce(shard.tipDurable());
      return awaitWithTimeout(clock, OUTBOX_WAIT_MS_MAX, this.#sendOrRetry());
    };
  }

  /** Resolves when the meta shard has all changes that are in the log now. */
  async send(): Promise<void> {
    if (this.#host.links.own === META_SHARD) return;
    // Yield first, so that the changes of all operations in the same log record are sent in one
    // batch.
    await Promise.resolve();
    for (const end = this.#logged; this.#sent < end;) {
      await (this.#sending ??= this.#sendBatch().finally(() => (this.#sending = undefined)));
    }
  }

  /**
   * Sends the changes of acknowledged writes that the meta shard still lacks. Returns undefined if
   * there are none.
   */
  catchUp(): Promise<void> | undefined {
    const { links, parts, shard } = this.#host;
    if (links.own === META_SHARD || !parts.changes.hasWatchedScopes) return undefined;
    if (this.#sent >= Math.min(this.#logged, nextChangeNumber(shard.durable))) return undefined;
    const starting =
      links.linkToken(META_SHARD) === undefined ? links.whenUp(META_SHARD) : undefined;
    return starting?.then(() => this.send()) ?? this.send();
  }

  /** Makes the meta shard delay incoming changes until `work` has finished. */
  delayChangesUntil<T>(work: Promise<T>): Promise<T> {
    this.#earlier.add(work);
    return work.finally(() => this.#earlier.delete(work));
  }

  #sendOrRetry(): Promise<void> {
    return this.send().catch(() => {
      if (this.#isRetrying) return;
      this.#isRetrying = true;
      void this.#host.tasks
        .retryUntilDone("Sending changes to shard 0", () => this.send())
        .then(() => (this.#isRetrying = false));
    });
  }

  async #sendBatch(): Promise<void> {
    const { shard } = this.#host;
    const range = [this.#sent, this.#logged] as const;
    const { changes: batch, keys, end } = readOutboxBatch(shard.tip, sharedChangeLog, range);
    if (batch.length > 0) {
      await this.#service.call(META_SHARD, "collect", batch);
      const remove = (tx: Transaction): void => {
        for (const key of keys) tx.delete(key);
      };
      // Delete the changes that were sent. A failure is harmless: they are sent again after a
      // restart, and the meta shard ignores duplicates.
      shard.execute(remove).catch(() => {});
    }
    assert(end > this.#sent, "Each batch must advance the outbox");
    this.#sent = end;
  }

  /**
   * Stores another shard's changes on the meta shard. It bypasses backpressure, because an
   * exclusive transaction here may be waiting for the sender.
   */
  async #collect(from: number, batch: readonly OutboxChange[]): Promise<void> {
    assert(this.#host.links.own === META_SHARD, "Only the meta shard may collect changes");
    if (this.#earlier.size > 0) await Promise.allSettled(this.#earlier);
    const { shard, parts } = this.#host;
    shard.run((tx) => {
      const last = keyFromBytes(tx.get(lastCollectedChangeKey(from)) ?? Buffer.alloc(0));
      const fresh = batch.filter((change) => positionOf(change) > last);
      if (fresh.length === 0) return;
      const prepared = fresh.map(([, row]) => prepareForeignChange(row));
      parts.changes.addPrepared(
        tx,
        prepared.filter((change) => parts.changes.storesChangesOf(tx, change)),
        sharedChangeLog,
      );
      tx.put(lastCollectedChangeKey(from), keyToBytes(positionOf(must(fresh.at(-1)))));
    });
    return shard.tipDurable();
  }
}

/** Returns the first batch of the changes in a range of numbers, and the number that follows it. */
export function readOutboxBatch(
  view: ReadView,
  outbox: ChangeLogRows,
  [start, end]: readonly [number, number],
): { changes: OutboxChange[]; keys: Key[]; end: number } {
  const changes: OutboxChange[] = [];
  const keys: Key[] = [];
  let bytes = 0;
  for (const [key, value] of view.range(outbox.keyOf(start), outbox.keyOf(end))) {
    const row = asBuffer(value);
    let number = firstChangeNumberInRow(key, row);
    bytes += row.length;
    if (changes.length >= BATCH_CHANGES || (bytes > BATCH_BYTES && changes.length > 0))
      return { changes, keys, end: number };
    keys.push(key);
    for (const change of copyChangesInRow(row)) changes.push([number++, change]);
  }
  return { changes, keys, end };
}

/**
 * Returns a key that orders the changes of one shard. The time comes first, because a shard that is
 * removed and added again numbers its changes from 1.
 */
export function positionOf([number, row]: OutboxChange): Key {
  return encodeKeyU48(storedChangeTime(row)) + encodeKeyU48(number);
}
