/**
 * The meta shard's transactional outbox. Changes of points are committed here together with the
 * catalog, the index and the rest of their transaction, and are delivered to their shards
 * afterwards.
 *
 *   add() ─▶ row ── durable ──▶ delivered, in order and in rounds ──▶ row deleted
 *
 * A round is retried until all shards have applied it; shards skip entries that they already have.
 * Readers wait for drained(), so an entry is visible as soon as it is committed.
 */
import { CronosError } from "../../../base/errors.ts";
import { encodeKeyU32, encodeKeyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { outcomeOfFailedCall } from "../../../base/outcome.ts";
import { outboxPrefix, prefixKeyRange } from "../../../models/series/catalog/rows.ts";
import {
  decodeOutboxEntry,
  encodeOutboxEntry,
} from "../../../models/series/points/outbox-entry.ts";
import type { OutboxEntry } from "../../../models/series/points/outbox-entry.ts";
import type { Clock } from "../../../ports/clock.ts";
import { sleep } from "../../../ports/sleep.ts";
import { exemptBytesOfMove } from "../../../shard/removal-allowance.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import type { KeyedOutboxEntry } from "./point-calls.ts";

const ROUND_BYTES = 512 * 1024;
/** The backlog above which writers wait. Above `BYTES_MAX`, new points are rejected. */
const BACKPRESSURE_BYTES = 4 * 1024 * 1024;
const BYTES_MAX = 256 * 1024 * 1024;
const RETRY_MS = 250;

/** Sends entries to their shards, and resolves when they are durable there. */
export type DeliverOutboxEntries = (
  entries: readonly KeyedOutboxEntry[],
  end: Key,
) => Promise<void>;

interface Waiter {
  readonly key: Key;
  resolve(): void;
  reject(error: unknown): void;
}

export class PointOutbox {
  readonly #shard: Shard;
  readonly #clock: Clock;
  #deliver: DeliverOutboxEntries | undefined;
  /** The size of each outbox row, in key order, including rows that are not durable yet. */
  readonly #sizes = new Map<Key, number>();
  #bytes = 0;
  #last: Key = "";
  #delivered: Key = "";
  /**
   * The key prefix of the entries added in the current log record. `#sequence` is appended to form
   * each key.
   */
  #recordKeyPrefix: Key = "";
  #sequence = 0;
  #waiters: Waiter[] = [];
  /** Serializes delivery rounds and the jobs of betweenRounds(). */
  readonly #serialQueue = new SerialQueue();
  #isRoundScheduled = false;
  #closed: CronosError | undefined;

  constructor(shard: Shard, clock: Clock) {
    this.#shard = shard;
    this.#clock = clock;
    this.rebuild(shard.tip);
    shard.attach(this);
  }

  get isEmpty(): boolean {
    return this.#sizes.size === 0;
  }

  start(deliver: DeliverOutboxEntries): void {
    this.#deliver = deliver;
    this.#scheduleRound();
  }

  close(): void {
    this.#closed = new CronosError("CLOSED", "Database is closed");
    this.#reject(this.#closed);
  }

  rebuild(view: ReadView): void {
    this.#sizes.clear();
    this.#bytes = 0;
    this.#last = "";
    const { start, end } = prefixKeyRange(outboxPrefix);
    for (const [key, value] of view.range(start, end)) this.#trackEntry(key, value.length);
    // Register the waiters again, so that they do not wait for entries that were rolled back.
    for (const { resolve, reject } of this.#waiters.splice(0)) {
      (this.drained() ?? Promise.resolve()).then(resolve, reject);
    }
    this.#scheduleRound();
  }

  /**
   * Adds an entry, whose batch must not change before the commit. Throws OVERLOADED if the backlog
   * is too large. `onAdded` is called in the operation that commits the entry.
   */
  add(tx: Transaction, entry: OutboxEntry, onAdded?: () => void): void {
    if (entry.kind === "points" && this.#bytes > BYTES_MAX) {
      throw new CronosError("OVERLOADED", "Too many points are waiting to be sent to a shard");
    }
    tx.atCommit((at) => {
      const record = outboxPrefix + encodeKeyU48(this.#shard.nextIndex);
      if (record !== this.#recordKeyPrefix) {
        this.#recordKeyPrefix = record;
        this.#sequence = 0;
      }
      const key = record + encodeKeyU32(this.#sequence++);
      const value = encodeOutboxEntry(entry);
      if (entry.kind === "drop") at.exempt(exemptBytesOfMove(key, value));
      at.put(key, value);
      at.onApplied(() => this.#trackEntry(key, value.length));
      at.onDurable(() => this.#scheduleRound());
      onAdded?.();
    });
  }

  room(): Promise<void> | undefined {
    return this.#bytes > BACKPRESSURE_BYTES ? this.drained() : undefined;
  }

  /**
   * Resolves when all entries added so far are delivered. Rejects if a shard cannot accept them.
   */
  drained(): Promise<void> | undefined {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    if (this.isEmpty || this.#delivered >= this.#last) return undefined;
    return new Promise((resolve, reject) =>
      this.#waiters.push({ key: this.#last, resolve, reject }),
    );
  }

  /**
   * Waits for drained(), and then runs a job between two delivery rounds, when no entry is partly
   * delivered.
   */
  async betweenRounds<T>(job: () => T | Promise<T>): Promise<T> {
    await this.drained();
    return this.#serialQueue.run(job);
  }

  #trackEntry(key: Key, bytes: number): void {
    this.#sizes.set(key, bytes);
    this.#bytes += bytes;
    this.#last = key;
  }

  #scheduleRound(): void {
    const deliver = this.#deliver;
    if (this.#isRoundScheduled || this.isEmpty || deliver === undefined) return;
    this.#isRoundScheduled = true;
    void this.#serialQueue.run(async () => {
      this.#isRoundScheduled = false;
      while (this.#closed === undefined) {
        try {
          return await this.#runDeliveryRound(deliver);
        } catch (error) {
          // If the shard's process was lost, waiters keep waiting, because the next attempt reaches
          // its replacement.
          const isLost = outcomeOfFailedCall(error) === "unknown";
          if (!isLost) this.#reject(error);
          await sleep(this.#clock, RETRY_MS);
        }
      }
    });
  }

  async #runDeliveryRound(deliver: DeliverOutboxEntries): Promise<void> {
    const shard = this.#shard;
    const entries: KeyedOutboxEntry[] = [];
    let bytes = 0;
    for (const key of this.#sizes.keys()) {
      const value = bytes < ROUND_BYTES ? shard.current.get(key) : undefined;
      if (value === undefined) break;
      entries.push([key, decodeOutboxEntry(value)]);
      bytes += value.length;
    }
    const [last] = entries.at(-1) ?? [];
    if (last === undefined) return;
    await deliver(entries, outboxPrefix + encodeKeyU48(shard.durableIndex + 1));
    this.#delivered = last;
    for (const { key, resolve } of this.#waiters) if (key <= last) resolve();
    this.#waiters = this.#waiters.filter(({ key }) => key > last);
    shard.run((tx) => {
      tx.useReserve();
      for (const [key] of entries) tx.delete(key);
    });
    for (const [key] of entries) {
      this.#bytes -= this.#sizes.get(key) ?? 0;
      this.#sizes.delete(key);
    }
    this.#scheduleRound();
  }

  #reject(error: unknown): void {
    for (const { reject } of this.#waiters.splice(0)) reject(error);
  }
}
