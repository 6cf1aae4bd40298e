/**
 * Removes expired keys in the background, in batches, even if they are never read. Reads do not
 * depend on this, because they treat a key as missing from the moment it expires.
 *
 *   idle ── a key gets an expiry ──> armed ── the timer fires ──> running ──> armed or idle
 */
import { isCronosError } from "../../base/errors.ts";
import type { Clock, Timer } from "../../ports/clock.ts";
import { takeFrom, UpkeepBacklog } from "../../ports/upkeep-backlog.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView } from "../../store/base-tree.ts";
import { earliestKeyExpiryTime, removeExpiredKeys } from "./generic.ts";
import type { ExpiryBatchResult } from "./generic.ts";
import type { KeyOperationContext } from "./keys.ts";

/** The maximum number of keys removed in one operation, so that the event loop is not blocked. */
const BATCH_KEYS = 200;
/** How long to wait after the shard could not be written to. */
const RETRY_MS = 1000;

export interface ExpiryRunnerOptions {
  readonly clock: Clock;
  readonly shard: Pick<Shard, "executeUpkeep" | "backlogs">;
  readonly contextOf: (namespaceId: number, now: number) => KeyOperationContext;
  /**
   * Returns a promise for the end of the current write pause, or undefined if writes are not
   * paused.
   */
  readonly pause?: () => Promise<void> | undefined;
  /**
   * Called when a batch fails for a reason other than temporary unavailability. The batch is
   * retried.
   */
  readonly onError: (error: unknown) => void;
}

export class ExpiryRunner {
  readonly backlog: UpkeepBacklog;
  readonly #options: ExpiryRunnerOptions;
  #next = Number.POSITIVE_INFINITY;
  #timer: Timer | undefined;
  #running = false;
  #closed = false;

  constructor(options: ExpiryRunnerOptions) {
    this.#options = options;
    this.backlog = new UpkeepBacklog(options.clock, "expiry of keys");
    options.shard.backlogs.push(this.backlog);
  }

  /** The time of the next run in Unix ms, or Infinity if no key has an expiry. */
  get nextExpiry(): number {
    return this.#next;
  }

  /**
   * Reads the earliest expiry from the rows. Called at startup and after uncommitted writes roll
   * back.
   */
  load(view: ReadView): void {
    this.#next = earliestKeyExpiryTime(view) ?? Number.POSITIVE_INFINITY;
    this.#arm();
  }

  /** Reports that a key expires at `time`, and moves the next run earlier if needed. */
  expiresAt(time: number): void {
    if (time >= this.#next) return;
    this.#next = time;
    this.#arm();
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  get #isDue(): boolean {
    return !this.#closed && this.#next <= this.#options.clock.now();
  }

  #arm(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#running || this.#closed || this.#next === Number.POSITIVE_INFINITY) return;
    this.#timer = this.#options.clock.at(this.#next, () => void this.#run());
  }

  async #run(): Promise<void> {
    const { clock, onError } = this.#options;
    this.#running = true;
    try {
      await this.backlog.drain(takeFrom([this.#removeDue()], (task) => task));
    } catch (error) {
      const isForNow = isCronosError(error) && (error.kind === "retry" || error.kind === "closed");
      if (!isForNow) onError(error);
      this.#next = clock.now() + RETRY_MS;
    }
    this.#running = false;
    this.#arm();
  }

  /** All namespaces share one index, so their keys are removed in the order in which they expire. */
  async *#removeDue(): AsyncGenerator<number, void> {
    while (this.#isDue) {
      const paused = this.#options.pause?.();
      if (paused === undefined) yield (await this.#removeBatch()).seen;
      else await paused;
    }
  }

  #removeBatch(): Promise<ExpiryBatchResult> {
    const { clock, contextOf, shard } = this.#options;
    const now = clock.now();
    return shard.executeUpkeep(this.backlog, (tx): ExpiryBatchResult => {
      const scan = removeExpiredKeys(tx, {
        now,
        limit: BATCH_KEYS,
        contextOf: (namespaceId) => contextOf(namespaceId, now),
      });
      tx.onApplied(() => {
        this.#next = scan.next ?? Number.POSITIVE_INFINITY;
      });
      return scan;
    });
  }
}
