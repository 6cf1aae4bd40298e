/**
 * Limits the bytes that many streams together have in flight to one node. Heartbeats, lease
 * renewals and log records share the NATS connection with those bytes, and wait behind them.
 *
 * The window sends *probes* between the frames. A probe carries the number of bytes sent so far,
 * and the other node answers it on arrival. Messages keep their order, so an answer shows that all
 * earlier bytes have arrived or are lost. Therefore:
 *
 * - A stream that nobody reads takes no room, and cannot block the others.
 * - Any answer makes up for all lost frames, probes and answers before it.
 *
 * While the window is full, senders wait in a queue, and send one frame in each turn.
 */
import type { Clock, Timer } from "../ports/clock.ts";

/** A link of 100 Mbit/s carries this in 84 ms. It is also the most that one stream can use. */
const WINDOW_BYTES_MIN = 1024 * 1024;
/** Several nodes may send to one, and NATS disconnects a node for which 64 MB are pending. */
const WINDOW_BYTES_MAX = 4 * 1024 * 1024;
/** The window is what has arrived within this time, so a fast link with a long round trip is used. */
const PERIOD_MS = 50;
const PROBE_EVERY_BYTES = WINDOW_BYTES_MIN / 4;
/** While senders wait, the probe is repeated at this interval, because it may have been lost. */
const PROBE_AGAIN_MS = 250;

export class SendWindow {
  readonly #clock: Clock;
  readonly #sendProbe: (sentBytes: number) => void;
  readonly #waiting = new Set<() => void>();
  #sentBytes = 0;
  #probedBytes = 0;
  #arrivedBytes = 0;
  #windowBytes = WINDOW_BYTES_MIN;
  #period = { since: -Infinity, arrivedBytes: 0 };
  #timer: Timer | undefined;

  constructor(clock: Clock, sendProbe: (sentBytes: number) => void) {
    this.#clock = clock;
    this.#sendProbe = sendProbe;
  }

  /** Whether a sender must call wait() before it sends a frame. */
  get mustWait(): boolean {
    return this.#waiting.size > 0 || this.#isFull();
  }

  /** Calls `onTurn` once, when the caller may send one frame. */
  wait(onTurn: () => void): void {
    this.#waiting.add(onTurn);
    this.#timer ??= this.#probeLater();
  }

  cancelWait(onTurn: () => void): void {
    this.#waiting.delete(onTurn);
    this.#stopProbingIfIdle();
  }

  /** Counts a frame that has just been sent. */
  addSent(bytes: number): void {
    this.#sentBytes += bytes;
    if (this.#sentBytes - this.#probedBytes >= PROBE_EVERY_BYTES) this.#probe();
  }

  /** Handles the answer to the probe that carried `sentBytes`. */
  confirm(sentBytes: number): void {
    this.#arrivedBytes = Math.max(this.#arrivedBytes, sentBytes);
    this.#resize();
    // The loop also reaches the senders that join the queue again during their turn.
    for (const onTurn of this.#waiting) {
      if (this.#isFull()) break;
      this.#waiting.delete(onTurn);
      onTurn();
    }
    this.#stopProbingIfIdle();
  }

  #resize(): void {
    const now = this.#clock.monotonic();
    const { since, arrivedBytes } = this.#period;
    if (now - since < PERIOD_MS) return;
    const bytes = ((this.#arrivedBytes - arrivedBytes) * PERIOD_MS) / (now - since);
    this.#windowBytes = Math.min(Math.max(bytes, WINDOW_BYTES_MIN), WINDOW_BYTES_MAX);
    this.#period = { since: now, arrivedBytes: this.#arrivedBytes };
  }

  #isFull(): boolean {
    return this.#sentBytes - this.#arrivedBytes >= this.#windowBytes;
  }

  #probe(): void {
    this.#probedBytes = this.#sentBytes;
    this.#sendProbe(this.#sentBytes);
  }

  #probeLater(): Timer {
    return this.#clock.after(PROBE_AGAIN_MS, () => {
      this.#timer = this.#probeLater();
      this.#probe();
    });
  }

  #stopProbingIfIdle(): void {
    if (this.#waiting.size > 0) return;
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
