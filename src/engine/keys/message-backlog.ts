/**
 * Sends the keyspace notifications of a large write in slices. Until they are sent, the other
 * messages of this process queue behind them, so that subscribers get everything in the usual order.
 */
import { must } from "../../base/assert.ts";
import { Fifo } from "../../base/fifo.ts";
import { nextUpkeepSlice, TIME_SLICE_MS } from "../../ports/scheduler.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";

/** So many notifications are sent without a pause, and at most so many messages in a slice. */
export const UNPAUSED_MESSAGES_MAX = 4_096;
/** Beyond this size, each new message sends the oldest ones at once, which slows down the writers. */
export const BACKLOG_BYTES_MAX = 128 * 1024 * 1024;
const MESSAGE_BYTES = 160;

interface WaitingMessage {
  readonly send: () => void;
  readonly bytes: number;
}

export class MessageBacklog {
  readonly #clock: SchedulerClock;
  readonly #waiting = new Fifo<WaitingMessage>();
  #bytes = 0;
  /** The notifications that were sent since the running code began. */
  #sent = 0;
  #isDraining = false;

  constructor(clock: SchedulerClock) {
    this.#clock = clock;
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Sends a notification now, unless others wait or many have just been sent. */
  notify(send: () => void, bytes: number): void {
    if (!this.isEmpty || this.#sent >= UNPAUSED_MESSAGES_MAX) return this.add(send, bytes);
    if (this.#sent++ === 0) void Promise.resolve().then(() => (this.#sent = 0));
    send();
  }

  /** Queues a message. `send` must not throw. */
  add(send: () => void, bytes: number): void {
    this.#waiting.push({ send, bytes: bytes + MESSAGE_BYTES });
    this.#bytes += bytes + MESSAGE_BYTES;
    while (this.#bytes > BACKLOG_BYTES_MAX) this.#sendOldest();
    if (!this.#isDraining) void this.#drain();
  }

  /** Sends all waiting messages at once. */
  flush(): void {
    while (!this.isEmpty) this.#sendOldest();
  }

  async #drain(): Promise<void> {
    this.#isDraining = true;
    while (!this.isEmpty) {
      await nextUpkeepSlice(this.#clock, "sending keyspace notifications");
      const end = this.#clock.monotonic() + TIME_SLICE_MS;
      for (let count = 0; count < UNPAUSED_MESSAGES_MAX && !this.isEmpty; count++) {
        this.#sendOldest();
        if (this.#clock.monotonic() >= end) break;
      }
    }
    this.#isDraining = false;
  }

  #sendOldest(): void {
    const { send, bytes } = must(this.#waiting.shift());
    this.#bytes -= bytes;
    send();
  }
}
