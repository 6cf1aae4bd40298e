/**
 * Delivers the stored messages of a database with one shard, in upkeep slices. One operation deletes
 * a message and applies it, so each takes effect exactly once. See outbox.ts.
 */
import { isCronosError, toCronosError } from "../../../base/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import { nextUpkeepSlice } from "../../../ports/scheduler.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import type { Alarm, AlarmTarget } from "../timing/alarm.ts";
import { outboxPrefix, prefixUpperBound } from "../topics/rows.ts";
import { lastOutboxKey, watchCurrentMessages } from "./outbox-rows.ts";

/** A page is longer than a time slice, because each waits for the disk. */
const PAGE = { messages: 200, ms: 10 } as const;
const WRITE_AGAIN_MS = 1000;

export interface LocalOutboxSenderDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly alarm: Alarm;
  /** Returns false if the sender for several shards delivers the messages. */
  isResponsible(): boolean;
  deliver(tx: Transaction, row: Uint8Array): void;
  warn(message: string): void;
}

export class LocalOutboxSender implements AlarmTarget {
  /** While this is false the outbox is empty, which saves each message a read. */
  mayHaveMessages = false;
  readonly #deps: LocalOutboxSenderDependencies;
  #page: Promise<void> | undefined;
  #limit: number = PAGE.messages;
  #isRunning = false;
  #lastWarning = "";

  constructor(deps: LocalOutboxSenderDependencies) {
    this.#deps = deps;
  }

  wake(): void {
    if (!this.#isRunning) void this.#sendAll();
  }

  /** Resolves when the current messages are delivered. */
  async flush(): Promise<void> {
    const { shard, isResponsible } = this.#deps;
    const areLeft = watchCurrentMessages(shard.tip);
    while (isResponsible() && areLeft())
      await (this.#page ??= this.#sendPage().finally(() => (this.#page = undefined)));
  }

  async #sendAll(): Promise<void> {
    const { shard, alarm, isResponsible, warn } = this.#deps;
    this.#isRunning = true;
    try {
      while ((this.mayHaveMessages = lastOutboxKey(shard.tip) !== undefined) && isResponsible())
        await this.flush();
    } catch (error) {
      alarm.setAfter(this, WRITE_AGAIN_MS);
      const { kind, code, message } = toCronosError(error);
      // A shard that rejects writes reports that itself.
      if (kind === "retry" || kind === "closed" || code === "IO") return;
      const text = `Cannot deliver the messages between workflow runs, retrying: ${message}`;
      if (text !== this.#lastWarning) warn((this.#lastWarning = text));
    } finally {
      this.#isRunning = false;
    }
  }

  async #sendPage(): Promise<void> {
    await nextUpkeepSlice(this.#deps.clock, "messages between workflow runs");
    try {
      await this.#deps.shard.execute((tx) => this.#deliverPage(tx), "due");
      this.#limit = Math.min(2 * this.#limit, PAGE.messages);
    } catch (error) {
      if (this.#limit === 1 || !isCronosError(error, "TOO_LARGE")) throw error;
      this.#limit = 1;
    }
  }

  #deliverPage(tx: Transaction): void {
    const { clock, isResponsible, deliver } = this.#deps;
    if (!isResponsible()) return;
    // The messages complete operations that were accepted, such as a cancel on a full disk.
    tx.useReserve();
    const rows = [
      ...tx.range(outboxPrefix, prefixUpperBound(outboxPrefix), { limit: this.#limit }),
    ];
    const until = clock.monotonic() + PAGE.ms;
    for (const [key, row] of rows) {
      tx.delete(key);
      deliver(tx, row);
      if (clock.monotonic() >= until) return;
    }
  }
}
