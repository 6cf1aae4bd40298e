/**
 * Retention policies define how long points are kept and how time is split into windows. The
 * validation rules, their order and their messages match InfluxDB 1.x.
 *
 * Storage partitions time by `windowHours`, which is derived from the shard duration when the
 * policy is created and never changes. A later ALTER changes the reported settings and the
 * retention, but not the partitioning of existing rows.
 */
import type { RetentionPolicyRow } from "./catalog-rows.ts";
import { gracePeriodAfterChange } from "./retention-grace.ts";
import type { RetentionWithGrace } from "./retention-grace.ts";
import { seriesError } from "./series-error.ts";
import {
  HOUR_NS_BIGINT,
  POINT_TIME_NS_MIN,
  WINDOW_HOURS_MAX,
  windowStartHourFromNs,
} from "./series-time.ts";

/** Name of the policy that a database gets automatically. */
export const autogenPolicyName = "autogen";

const NAME_BYTES_MAX = 255;
const HOUR = HOUR_NS_BIGINT;
const DAY = 24n * HOUR;

export interface RetentionPolicy extends RetentionWithGrace {
  /** The policy's id, which is unique across all databases and never reused. */
  readonly id: number;
  readonly name: string;
  /** The length of a shard group in nanoseconds. */
  readonly shardDuration: bigint;
  readonly replication: number;
  /** The length of a storage window in hours. */
  readonly windowHours: number;
  /**
   * The end of the newest window that the policy has removed, in nanoseconds, or POINT_TIME_NS_MIN
   * if it has removed none. Policies from older CronosDB versions lack this until they are altered
   * or enforced.
   */
  readonly cutBefore?: bigint;
}

/** The options of CREATE RETENTION POLICY. Omitted options have defaults. */
export interface PolicySpec {
  readonly name?: string;
  readonly duration?: bigint;
  readonly shardDuration?: bigint;
  readonly replication?: number;
}

/** Validates `spec` and returns a policy without an id. Errors match InfluxDB 1.x. */
export function buildRetentionPolicy(spec: PolicySpec): Omit<RetentionPolicy, "id"> {
  const name = spec.name ?? autogenPolicyName;
  checkDatabaseOrPolicyName(name);
  checkDuration(spec.duration);
  const { duration = 0n, replication = 1 } = spec;
  checkNameLength(name);
  if (replication < 1) {
    throw seriesError("INVALID_ARGUMENT", "replication factor must be greater than 0");
  }
  const shardDuration = normalizeShardDuration(spec.shardDuration, duration);
  if (duration > 0n && duration < shardDuration) throw incompatibleDurations();
  const windowHours = Math.min(WINDOW_HOURS_MAX, Number(shardDuration / HOUR));
  return { name, duration, shardDuration, replication, windowHours, cutBefore: POINT_TIME_NS_MIN };
}

/** Returns the result of ALTER RETENTION POLICY at `now` (ns). Errors match InfluxDB 1.x. */
export function applyPolicyAlteration(
  policy: RetentionPolicy,
  spec: PolicySpec,
  now: bigint,
): RetentionPolicy {
  checkDuration(spec.duration);
  const duration = spec.duration ?? policy.duration;
  if (duration > 0n && duration < (spec.shardDuration ?? policy.shardDuration)) {
    throw incompatibleDurations();
  }
  const replication = spec.replication ?? policy.replication;
  const shardDuration =
    spec.shardDuration === undefined
      ? policy.shardDuration
      : normalizeShardDuration(spec.shardDuration, duration);
  const grace = gracePeriodAfterChange(policy, duration, now);
  const cutBefore = policy.cutBefore ?? assumedCutoff(policy, now);
  return { ...policy, duration, shardDuration, replication, grace, cutBefore };
}

/**
 * Returns the time from which the policy's data is complete: no later point was removed or has
 * expired at `now`.
 */
export function earliestFullyRetainedTime(policy: RetentionPolicy, now: bigint): bigint {
  const { duration, windowHours, cutBefore = POINT_TIME_NS_MIN } = policy;
  const due = expiredBefore({ duration, windowHours }, now);
  return due > cutBefore ? due : cutBefore;
}

/**
 * Estimates the cutoff of a policy that has not recorded one: all expired windows count as removed.
 */
function assumedCutoff({ duration, grace, windowHours }: RetentionPolicy, now: bigint): bigint {
  const kept = grace !== undefined && grace.until > now ? grace.duration : duration;
  return expiredBefore({ duration: kept, windowHours }, now);
}

/** Returns the start of the oldest window that has not expired. Only whole windows expire. */
function expiredBefore(
  { duration, windowHours }: Pick<RetentionPolicy, "duration" | "windowHours">,
  now: bigint,
): bigint {
  if (duration === 0n) return POINT_TIME_NS_MIN;
  return BigInt(windowStartHourFromNs(now - duration, windowHours)) * HOUR;
}

/** Whether an existing policy matches `spec`, for CREATE DATABASE … WITH. */
export function policyMatchesSpec(policy: RetentionPolicy, spec: PolicySpec): boolean {
  if (spec.name !== undefined && spec.name !== policy.name) return false;
  if (spec.duration !== undefined && spec.duration !== policy.duration) return false;
  if (spec.replication !== undefined && spec.replication !== policy.replication) return false;
  return normalizeShardDuration(spec.shardDuration, policy.duration) === policy.shardDuration;
}

/** Returns the requested shard duration (at least one hour), or the default for `duration`. */
export function normalizeShardDuration(requested: bigint | undefined, duration: bigint): bigint {
  if (requested === undefined || requested === 0n) return defaultShardDuration(duration);
  return requested < HOUR ? HOUR : requested;
}

function defaultShardDuration(duration: bigint): bigint {
  if (duration === 0n || duration >= 180n * DAY) return 7n * DAY;
  return duration >= 2n * DAY ? DAY : HOUR;
}

function checkDuration(duration: bigint | undefined): void {
  if (duration === undefined || duration === 0n || duration >= HOUR) return;
  throw seriesError("INVALID_ARGUMENT", "retention policy duration must be at least 1h0m0s");
}

/** Throws if a database or policy name would not be a valid directory name. */
export function checkDatabaseOrPolicyName(name: string): void {
  if (/^\.{0,2}$|[/\\\p{C}\p{Zl}\p{Zp}]|(?! )\p{Zs}/u.test(name)) {
    throw seriesError("INVALID_ARGUMENT", "invalid name");
  }
}

/** Throws for a name that is too long for a database or a policy. */
export function checkNameLength(name: string): void {
  if (Buffer.byteLength(name) <= NAME_BYTES_MAX) return;
  throw seriesError("INVALID_ARGUMENT", "name too long");
}

function incompatibleDurations(): Error {
  return seriesError(
    "INVALID_ARGUMENT",
    "retention policy duration must be greater than the shard duration",
  );
}

export function policyOfRow({ grace, cutBefore, ...row }: RetentionPolicyRow): RetentionPolicy {
  return {
    ...row,
    duration: BigInt(row.duration),
    shardDuration: BigInt(row.shardDuration),
    ...(grace && {
      grace: { duration: BigInt(grace.duration), until: BigInt(grace.until) },
    }),
    ...(cutBefore !== undefined && { cutBefore: BigInt(cutBefore) }),
  };
}

export function rowOfPolicy({ grace, cutBefore, ...policy }: RetentionPolicy): RetentionPolicyRow {
  return {
    ...policy,
    duration: String(policy.duration),
    shardDuration: String(policy.shardDuration),
    ...(grace && { grace: { duration: String(grace.duration), until: String(grace.until) } }),
    ...(cutBefore !== undefined && { cutBefore: String(cutBefore) }),
  };
}
