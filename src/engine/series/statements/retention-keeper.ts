/**
 * Applies retention policies: drops a window (drop-window.ts) when every point in it is older than
 * its policy allows, with a grace when that was shortened (retention-grace.ts). Only whole windows
 * are dropped, so a point may stay longer than its policy says, by up to the length of a window.
 *
 * It also continues interrupted changes of measurements (pending-changes.ts).
 */
import { toCronosError } from "../../../base/errors.ts";
import { expiryOf } from "../../../models/series/catalog/retention-grace.ts";
import type { RetentionPolicy } from "../../../models/series/catalog/retention-policy.ts";
import { HOUR_NS_BIG, MS_NS } from "../../../models/series/catalog/series-time.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { InOrder } from "../../common/in-order.ts";
import { dropWindow, policyNow } from "./drop-window.ts";
import type { DoomedWindow } from "./drop-window.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { finishChange, unfinishedMeasurements } from "./pending-changes.ts";

/** Between two checks, and from the start or a changed policy to the next one. */
export const RETENTION_CHECK_MS = 30 * 60_000;
export const RETENTION_SOON_MS = 1000;

export interface RetentionKeeperOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly models: SeriesModels;
  readonly warn: (message: string) => void;
}

export class RetentionKeeper {
  readonly #options: RetentionKeeperOptions;
  #timer: Timer | undefined;
  readonly #queue = new InOrder();
  #isClosed = false;

  /** Begins to keep them. */
  constructor(options: RetentionKeeperOptions) {
    this.#options = options;
    this.#arm(RETENTION_SOON_MS);
  }

  /** A policy was made or changed: checks soon. */
  changed(): void {
    this.#arm(RETENTION_SOON_MS);
  }

  /** Drops what is expired now; resolves when that is durable. */
  check(): Promise<void> {
    return this.#queue.run(() => this.#check());
  }

  /** Resolves when no check runs. */
  async idle(): Promise<void> {
    await this.#queue.idle();
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#queue.idle();
  }

  #arm(delayMs: number): void {
    this.#timer?.cancel();
    if (this.#isClosed) return;
    if (!this.#hasLimits() && unfinishedMeasurements(this.#options.models).length === 0) return;
    this.#timer = this.#options.clock.after(delayMs, () => {
      this.#arm(RETENTION_CHECK_MS);
      this.#continueChanges();
      this.check().catch((error: unknown) => {
        if (this.#isClosed) return;
        const { message } = toCronosError(error);
        this.#options.warn(`Retention policies could not be applied: ${message}`);
      });
    });
  }

  /** Whether any policy lets points go: without one there is nothing to wake for. */
  #hasLimits(): boolean {
    const { databases } = this.#options.models.catalog;
    return databases.some(({ policies }) => policies.some(({ duration }) => duration > 0n));
  }

  async #check(): Promise<void> {
    const expired = await this.#expired();
    // Only blocks are searched for series.
    if (expired.length > 0) await this.#options.models.points.seal();
    for (const each of expired) {
      if (this.#isClosed) return;
      await this.#noteCut(each);
      await dropWindow(each, this.#options);
    }
  }

  /** Not awaited by close(): the work may take long, and ends with the shard. */
  #continueChanges(): void {
    for (const measurement of unfinishedMeasurements(this.#options.models)) {
      finishChange(measurement, this.#options).catch((error: unknown) => {
        if (this.#isClosed) return;
        const { message } = toCronosError(error);
        this.#options.warn(`ALTER MEASUREMENT ${measurement.name} is not finished: ${message}`);
      });
    }
  }

  /**
   * Before the first point goes. Continuous queries must know of it even when the policy is made
   * longer afterwards: they would compute a total again from the rest of its points.
   */
  #noteCut(window: DoomedWindow): Promise<void> {
    const { shard, models } = this.#options;
    return shard.execute((tx) => {
      tx.useReserve();
      const policy = policyNow(window, this.#options);
      if (policy === undefined || !window.isDoomed(policy)) return;
      models.catalog.noteCut(tx, policy.id, endOf(policy, window.at.startHour));
    });
  }

  async #expired(): Promise<DoomedWindow[]> {
    const { catalog, points } = this.#options.models;
    const expired: DoomedWindow[] = [];
    for (const database of catalog.databases) {
      for (const policy of database.policies) {
        if (policy.duration === 0n) continue;
        for (const { policyId, startHour } of await points.windows(policy.id)) {
          if (this.#isExpired(policy, startHour)) {
            const isDoomed = (now: RetentionPolicy): boolean => {
              return !this.#isClosed && this.#isExpired(now, startHour);
            };
            expired.push({ at: { policyId, startHour }, database, isDoomed });
          }
        }
      }
    }
    return expired;
  }

  #isExpired(policy: RetentionPolicy, startHour: number): boolean {
    const expiry = expiryOf(policy, endOf(policy, startHour));
    return expiry !== undefined && expiry <= BigInt(this.#options.clock.now()) * MS_NS;
  }
}

function endOf({ windowHours }: RetentionPolicy, startHour: number): bigint {
  return BigInt(startHour + windowHours) * HOUR_NS_BIG;
}
