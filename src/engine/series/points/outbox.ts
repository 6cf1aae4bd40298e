/**
 * On the meta shard: changes of points that are committed with the catalog, the index and whatever
 * else a transaction writes, and brought to the other shards afterwards.
 *
 *   add() ─▶ row ── durable ──▶ delivered, in order and in rounds ──▶ row deleted
 *
 * A round is repeated until all shards have it; they know what they have applied. Readers wait for
 * drained(), so an entry counts from its commit on.
 */
import { CronosError } from "../../../base/errors.ts";
import { keyU32, keyU48 } from "../../../base/key.ts";
import type { Key } from "../../../base/key.ts";
import { outcomeOf } from "../../../base/outcome.ts";
import { outboxPrefix, rangeOf } from "../../../models/series/catalog/rows.ts";
import { decodeEntry, encodeEntry } from "../../../models/series/points/outbox-entry.ts";
import type { OutboxEntry } from "../../../models/series/points/outbox-entry.ts";
import type { Clock } from "../../../ports/clock.ts";
import { sleep } from "../../../ports/sleep.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { ReadView } from "../../../store/base-tree.ts";
import { InOrder } from "../../common/in-order.ts";
import type { Delivery } from "./point-calls.ts";

const ROUND_BYTES = 512 * 1024;
/** Above the first, writers wait; above the second, points are refused. */
const ROOM_BYTES = 4 * 1024 * 1024;
const BYTES_MAX = 256 * 1024 * 1024;
const RETRY_MS = 250;

/** Resolves when all shards have their parts durable. */
export type Deliver = (entries: readonly Delivery[], end: Key) => Promise<void>;

interface Waiter {
  readonly key: Key;
  resolve(): void;
  reject(error: unknown): void;
}

export class Outbox {
  readonly #shard: Shard;
  readonly #clock: Clock;
  #deliver: Deliver | undefined;
  /** Of the rows at the tip, in their order. */
  readonly #sizes = new Map<Key, number>();
  #bytes = 0;
  #last: Key = "";
  #delivered: Key = "";
  /** Of the next key. */
  #record: Key = "";
  #place = 0;
  #waiters: Waiter[] = [];
  /** Rounds and jobs follow each other. */
  readonly #turns = new InOrder();
  #isPlanned = false;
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

  start(deliver: Deliver): void {
    this.#deliver = deliver;
    this.#plan();
  }

  close(): void {
    this.#closed = new CronosError("CLOSED", "Database is closed");
    this.#reject(this.#closed);
  }

  rebuild(view: ReadView): void {
    this.#sizes.clear();
    this.#bytes = 0;
    this.#last = "";
    const { start, end } = rangeOf(outboxPrefix);
    for (const [key, value] of view.range(start, end)) this.#note(key, value.length);
    // They need not wait for what was lost.
    for (const { resolve, reject } of this.#waiters.splice(0)) {
      (this.drained() ?? Promise.resolve()).then(resolve, reject);
    }
    this.#plan();
  }

  /** Throws OVERLOADED when too many points wait. A batch must not change before the commit. */
  add(tx: Transaction, entry: OutboxEntry): void {
    if (entry.kind === "points" && this.#bytes > BYTES_MAX) {
      throw new CronosError("OVERLOADED", "Too many points are waiting to be sent to a shard");
    }
    tx.atCommit((at) => {
      const record = outboxPrefix + keyU48(this.#shard.nextIndex);
      if (record !== this.#record) {
        this.#record = record;
        this.#place = 0;
      }
      const key = record + keyU32(this.#place++);
      const value = encodeEntry(entry);
      at.put(key, value);
      at.onApplied(() => this.#note(key, value.length));
      at.onDurable(() => this.#plan());
    });
  }

  room(): Promise<void> | undefined {
    return this.#bytes > ROOM_BYTES ? this.drained() : undefined;
  }

  /** Resolves when the shards have all that was added until now; rejects if one cannot take it. */
  drained(): Promise<void> | undefined {
    if (this.#closed !== undefined) return Promise.reject(this.#closed);
    if (this.isEmpty || this.#delivered >= this.#last) return undefined;
    return new Promise((resolve, reject) =>
      this.#waiters.push({ key: this.#last, resolve, reject }),
    );
  }

  /** Runs a job after that, at a time when no entry is with some shards and not yet with others. */
  async inTurn<T>(job: () => T | Promise<T>): Promise<T> {
    await this.drained();
    return this.#turns.run(job);
  }

  #note(key: Key, bytes: number): void {
    this.#sizes.set(key, bytes);
    this.#bytes += bytes;
    this.#last = key;
  }

  #plan(): void {
    const deliver = this.#deliver;
    if (this.#isPlanned || this.isEmpty || deliver === undefined) return;
    this.#isPlanned = true;
    void this.#turns.run(async () => {
      this.#isPlanned = false;
      while (this.#closed === undefined) {
        try {
          return await this.#round(deliver);
        } catch (error) {
          // The next try waits for the process that comes in its place.
          const isLost = outcomeOf(error) === "unknown";
          if (!isLost) this.#reject(error);
          await sleep(this.#clock, RETRY_MS);
        }
      }
    });
  }

  async #round(deliver: Deliver): Promise<void> {
    const shard = this.#shard;
    const entries: Delivery[] = [];
    let bytes = 0;
    for (const key of this.#sizes.keys()) {
      const value = bytes < ROUND_BYTES ? shard.current.get(key) : undefined;
      if (value === undefined) break;
      entries.push([key, decodeEntry(value)]);
      bytes += value.length;
    }
    const [last] = entries.at(-1) ?? [];
    if (last === undefined) return;
    await deliver(entries, outboxPrefix + keyU48(shard.durableIndex + 1));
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
    this.#plan();
  }

  #reject(error: unknown): void {
    for (const { reject } of this.#waiters.splice(0)) reject(error);
  }
}
