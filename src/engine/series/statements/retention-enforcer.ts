/**
 * Enforces retention policies. A window is dropped (drop-window.ts) when all its points have
 * expired, after a grace period if the policy was shortened (retention-grace.ts). Only whole
 * windows are dropped, so a point may outlive its policy by up to the length of a window.
 *
 * This service also resumes interrupted changes of measurements (measurement-rewrites.ts).
 */
import { toCronosError } from "../../../base/errors.ts";
import { windowExpiryTime } from "../../../models/series/catalog/retention-grace.ts";
import type { RetentionPolicy } from "../../../models/series/catalog/retention-policy.ts";
import { HOUR_NS_BIGINT, MILLISECOND_NS } from "../../../models/series/catalog/series-time.ts";
import type { Clock, Timer } from "../../../ports/clock.ts";
import type { Shard } from "../../../shard/shard.ts";
import { SerialQueue } from "../../../base/serial-queue.ts";
import { currentPolicyOf, dropStorageWindows } from "./drop-window.ts";
import type { WindowsToDrop } from "./drop-window.ts";
import type { SeriesModels } from "../state/series-models.ts";
import { finishMeasurementRewrite } from "./measurement-rewrites.ts";

/**
 * The interval between checks for expired data. After startup or a policy change,
 * `RETENTION_FIRST_CHECK_DELAY_MS` applies instead.
 */
export const RETENTION_CHECK_INTERVAL_MS = 30 * 60_000;
export const RETENTION_FIRST_CHECK_DELAY_MS = 1000;

/** A drop reads all series of the database and all windows of the policy, so windows share it. */
const WINDOWS_PER_DROP = 64;

export interface RetentionEnforcerOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly models: SeriesModels;
  readonly warn: (message: string) => void;
}

export class RetentionEnforcer {
  readonly #options: RetentionEnforcerOptions;
  #timer: Timer | undefined;
  readonly #queue = new SerialQueue();
  #isClosed = false;

  /** Schedules the first check. */
  constructor(options: RetentionEnforcerOptions) {
    this.#options = options;
    this.#arm(RETENTION_FIRST_CHECK_DELAY_MS);
  }

  /** Schedules an early check. Must be called when a policy is created or changed. */
  changed(): void {
    this.#arm(RETENTION_FIRST_CHECK_DELAY_MS);
  }

  /** Drops all expired windows, and resolves when that is durable. */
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
    const { catalog } = this.#options.models;
    if (!catalog.hasExpiringPolicies && catalog.pendingMeasurements.length === 0) return;
    this.#timer = this.#options.clock.after(delayMs, () => {
      this.#arm(RETENTION_CHECK_INTERVAL_MS);
      this.#resumeRewrites();
      this.check().catch((error: unknown) => {
        if (this.#isClosed) return;
        const { message } = toCronosError(error);
        this.#options.warn(`Retention policies could not be applied: ${message}`);
      });
    });
  }

  async #check(): Promise<void> {
    const expired = await this.#expired();
    // Flush in-memory points to blocks first, because dropStorageWindows() finds series only in
    // blocks.
    if (expired.length > 0) await this.#options.models.points.seal();
    for (const each of expired) {
      if (this.#isClosed) return;
      await this.#recordCutoff(each);
      await dropStorageWindows(each, this.#options);
    }
  }

  /**
   * Resumes pending measurement changes. close() does not wait for them, because they may take long
   * and stop with the shard.
   */
  #resumeRewrites(): void {
    for (const measurement of this.#options.models.catalog.pendingMeasurements) {
      finishMeasurementRewrite(measurement, this.#options).catch((error: unknown) => {
        if (this.#isClosed) return;
        const { message } = toCronosError(error);
        this.#options.warn(`ALTER MEASUREMENT ${measurement.name} is not finished: ${message}`);
      });
    }
  }

  /**
   * Records the retention cutoff before any point is deleted. Without it, extending the policy
   * later would let continuous queries recompute totals from incomplete data.
   */
  #recordCutoff(windows: WindowsToDrop): Promise<void> {
    const { shard, models } = this.#options;
    return shard.execute((tx) => {
      tx.useReserve();
      const policy = currentPolicyOf(windows, this.#options);
      if (policy === undefined) return;
      const last = windows.startHours.findLast((hour) => windows.isDoomed(policy, hour));
      if (last !== undefined)
        models.catalog.recordRetentionCutoff(tx, policy.id, endOf(policy, last));
    });
  }

  async #expired(): Promise<WindowsToDrop[]> {
    const { catalog, points } = this.#options.models;
    const isDoomed = (policy: RetentionPolicy, startHour: number): boolean => {
      return !this.#isClosed && this.#isExpired(policy, startHour);
    };
    const expired: WindowsToDrop[] = [];
    for (const database of catalog.databases) {
      for (const policy of database.policies) {
        if (policy.duration === 0n) continue;
        const all = (await points.windows(policy.id)).map(({ startHour }) => startHour);
        const hours = all.filter((startHour) => this.#isExpired(policy, startHour));
        const size = (await points.ignoresSeveralWindows()) ? WINDOWS_PER_DROP : 1;
        for (let at = 0; at < hours.length; at += size) {
          const startHours = hours.slice(at, at + size);
          expired.push({ database, policyId: policy.id, startHours, isDoomed });
        }
      }
    }
    return expired;
  }

  #isExpired(policy: RetentionPolicy, startHour: number): boolean {
    const expiry = windowExpiryTime(policy, endOf(policy, startHour));
    return expiry !== undefined && expiry <= BigInt(this.#options.clock.now()) * MILLISECOND_NS;
  }
}

function endOf({ windowHours }: RetentionPolicy, startHour: number): bigint {
  return BigInt(startHour + windowHours) * HOUR_NS_BIGINT;
}
