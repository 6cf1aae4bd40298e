/**
 * Adapts flow control to the rate at which a consumer acknowledges. It chooses the *window* (how
 * many events the consumer may hold) and the batch size (how many events one delivery has).
 *
 * A consumer that requests no credits starts with a few events, so that other consumers get their
 * share of a short queue. The goal is the smallest window that gives full throughput, because
 * additional events only wait in a buffer where no other consumer can take them. It is found by
 * trials: after a few windows of acknowledgements, their rate shows whether the new size is better.
 *
 *   steady ──▶ double the window ──faster──▶ keep it, and double again
 *     ▲           └──not faster──▶ revert
 *     └──────── halve the window ──as fast──▶ keep it, and halve again
 *                  └──slower──▶ revert
 *
 * If a whole window takes only a few milliseconds, it grows without a trial.
 *
 * A delivery is acknowledged as a whole, within the timeout for one event, and one bad event fails
 * all of it. So the batch size grows only while a delivery takes a small fraction of that timeout.
 */

/** The initial window of a consumer whose speed is not known yet. */
export const INITIAL_PREFETCH_EVENTS = 4;
/** How long events may wait in a consumer's buffer. It is enough to hide a network round trip. */
const BUFFER_MS = 50;
/**
 * The throughput, relative to that of the previous window size, that a doubled window (GAIN_MIN) or
 * a halved window (LOSS_MAX) must reach in order to be kept.
 */
const GAIN_MIN = 1.25;
const LOSS_MAX = 0.9;
/** The number of full windows that are acknowledged before a window size is evaluated. */
const TRIAL_WINDOWS = 3;
/**
 * The maximum pause, in throughput measurements, before another window size is tried. The pause
 * doubles each time that a tried size is reverted.
 */
const REST_MAX = 64;
/** The longest time that all events of one delivery should take to handle. */
const DELIVERY_MS_MAX = 500;
/** The maximum adaptive batch size. Larger deliveries would only add latency. */
const BATCH_MAX = 500;
/**
 * The initial batch size is the prefetch limit that the consumer requested (its credits) divided by
 * this number.
 */
const CREDITS_FOR_A_BATCH = 1000;

export class AdaptivePrefetchWindow {
  readonly #windowMax: number;
  readonly #isBatchFixed: boolean;
  readonly #ackTimeoutMs: number;
  #window: number;
  #batch: number;
  /** The number of events acknowledged since `#since`, during which the window was always full. */
  #events = 0;
  #since: number | undefined;
  /**
   * The window size to revert to if the size being tried is no better, and its throughput in events
   * per ms.
   */
  #kept: number;
  #keptRate = 0;
  #trial: "up" | "down" | undefined;
  #nextTrial: "up" | "down" = "up";
  #rest = 1;
  #resting = 0;

  /**
   * `first` is the initial window size. `batch` and `credits` are the batch size and prefetch limit
   * that the consumer requested, if any. A consumer with a very high limit is assumed to be fast,
   * and starts with larger batches.
   */
  constructor(options: {
    readonly first?: number;
    readonly credits?: number | undefined;
    readonly windowMax: number;
    readonly batch: number | undefined;
    readonly ackTimeoutMs: number;
  }) {
    this.#windowMax = options.windowMax;
    this.#isBatchFixed = options.batch !== undefined;
    const { credits = 0 } = options;
    const firstBatch = Math.floor(credits / CREDITS_FOR_A_BATCH);
    this.#batch = options.batch ?? Math.max(1, Math.min(firstBatch, BATCH_MAX));
    this.#ackTimeoutMs = options.ackTimeoutMs;
    this.#window = this.#kept = Math.min(
      options.first ?? INITIAL_PREFETCH_EVENTS,
      options.windowMax,
    );
  }

  /** The maximum number of unacknowledged events that the consumer may have. */
  get window(): number {
    return this.#window;
  }

  /** The maximum number of events in one delivery. */
  get batch(): number {
    return this.#batch;
  }

  /**
   * Records that a delivery of `events` events was acknowledged at the monotonic time `now`, after
   * `workMs` in a handler. Throughput is measured only while the window is full (`isFull`), because
   * only then is the consumer the bottleneck.
   */
  acknowledged(
    events: number,
    { now, workMs, isFull }: { readonly now: number; workMs: number; isFull: boolean },
  ): void {
    if (!this.#isBatchFixed) this.#growBatch(events, workMs);
    if (this.#since === undefined || !isFull) {
      this.#since = now;
      this.#events = 0;
      return;
    }
    this.#events += events;
    if (this.#events < this.#window) return;
    const elapsedMs = Math.max(now - this.#since, 0.01);
    // Keep measuring until several windows' worth of events are acknowledged. Handlers that start
    // together also finish in bursts, which would distort a shorter measurement.
    if (elapsedMs > BUFFER_MS && this.#events < TRIAL_WINDOWS * this.#window) return;
    this.#evaluate(elapsedMs, this.#events / elapsedMs);
    this.#since = now;
    this.#events = 0;
  }

  /** Raises the window to at least `events`, up to the maximum. */
  allow(events: number): void {
    this.#window = this.#kept = Math.max(this.#window, Math.min(events, this.#windowMax));
    this.#trial = undefined;
  }

  /**
   * Shrinks the window to `events`, the number of running events, because buffered events waited
   * while other consumers were free.
   */
  stalled(events: number): void {
    this.#window = this.#kept = Math.max(1, events);
    this.#trial = undefined;
    this.#since = undefined;
  }

  /** Resets an adaptive batch size to 1 after a delivery failed or timed out. */
  failed(): void {
    if (!this.#isBatchFixed) this.#batch = 1;
  }

  /**
   * Uses the measured throughput to keep or revert the window size being tried, or to try a new
   * size.
   */
  #evaluate(elapsedMs: number, rate: number): void {
    if (elapsedMs <= BUFFER_MS) {
      this.#trial = undefined;
      this.#setWindow(this.#window * 2);
      this.#kept = this.#window;
      return;
    }
    if (this.#trial === undefined) {
      this.#kept = this.#window;
      this.#keptRate = rate;
      if (this.#resting-- <= 0) this.#try(this.#nextTrial);
      return;
    }
    const isWorthIt = rate >= this.#keptRate * (this.#trial === "up" ? GAIN_MIN : LOSS_MAX);
    if (isWorthIt) {
      this.#kept = this.#window;
      this.#keptRate = rate;
      this.#rest = 1;
      this.#try(this.#trial);
      return;
    }
    this.#nextTrial = this.#trial === "up" ? "down" : "up";
    this.#trial = undefined;
    this.#window = this.#kept;
    this.#resting = this.#rest;
    this.#rest = Math.min(this.#rest * 2, REST_MAX);
  }

  #try(trial: "up" | "down"): void {
    this.#trial = trial;
    this.#setWindow(trial === "up" ? this.#window * 2 : Math.floor(this.#window / 2));
    if (this.#window !== this.#kept) return;
    this.#trial = undefined;
    this.#nextTrial = trial === "up" ? "down" : "up";
  }

  #setWindow(events: number): void {
    this.#window = Math.max(1, Math.min(events, this.#windowMax));
  }

  #growBatch(events: number, workMs: number): void {
    const fitting = Math.min(DELIVERY_MS_MAX, this.#ackTimeoutMs / 10) / (workMs / events);
    if (events < this.#batch && fitting >= this.#batch) return;
    this.#batch = Math.max(1, Math.min(BATCH_MAX, events * 2, Math.floor(fitting)));
  }
}
