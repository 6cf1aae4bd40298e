/**
 * Retention policies: how long points live and how they are cut into windows. The rules, their
 * order and their words are those of 1.x.
 *
 * `windowHours` is what storage cuts time by. It comes from the shard duration when the policy is
 * made and stays: a later ALTER changes what the policy shows and how long it keeps, not how rows
 * that exist are cut.
 */
import type { PolicyRow } from "./catalog-rows.ts";
import { graceAfter } from "./retention-grace.ts";
import type { KeptPolicy } from "./retention-grace.ts";
import { seriesError } from "./series-error.ts";
import { HOUR_NS_BIG, TIME_MIN, WINDOW_HOURS_MAX, windowStartOf } from "./series-time.ts";

/** Name of the policy that a database gets automatically. */
export const autogenName = "autogen";

const NAME_BYTES_MAX = 255;
const HOUR = HOUR_NS_BIG;
const DAY = 24n * HOUR;

export interface RetentionPolicy extends KeptPolicy {
  /** Number over all databases, never given twice. */
  readonly id: number;
  readonly name: string;
  /** Length of a shard group, ns. */
  readonly shardDuration: bigint;
  readonly replication: number;
  /** Length of storage's windows. */
  readonly windowHours: number;
  /**
   * The end of the newest window that it removed, ns; TIME_MIN: none. Absent: it is from a release
   * that did not note this, and has been neither altered nor applied since.
   */
  readonly cutBefore?: bigint;
}

/** What CREATE RETENTION POLICY may say; the rest has defaults. */
export interface PolicySpec {
  readonly name?: string;
  readonly duration?: bigint;
  readonly shardDuration?: bigint;
  readonly replication?: number;
}

/** A policy without its number. Throws as 1.x words it. */
export function newPolicy(spec: PolicySpec): Omit<RetentionPolicy, "id"> {
  const name = spec.name ?? autogenName;
  checkName(name);
  checkDuration(spec.duration);
  const { duration = 0n, replication = 1 } = spec;
  checkNameLength(name);
  if (replication < 1) {
    throw seriesError("INVALID_ARGUMENT", "replication factor must be greater than 0");
  }
  const shardDuration = normalShardDuration(spec.shardDuration, duration);
  if (duration > 0n && duration < shardDuration) throw incompatibleDurations();
  const windowHours = Math.min(WINDOW_HOURS_MAX, Number(shardDuration / HOUR));
  return { name, duration, shardDuration, replication, windowHours, cutBefore: TIME_MIN };
}

/** The policy after ALTER RETENTION POLICY at `now`, ns. Throws as 1.x words it. */
export function alteredPolicy(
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
      : normalShardDuration(spec.shardDuration, duration);
  const grace = graceAfter(policy, duration, now);
  const cutBefore = policy.cutBefore ?? assumedCut(policy, now);
  return { ...policy, duration, shardDuration, replication, grace, cutBefore };
}

/** The time from which on the policy has removed no points, and is not about to at `now`. */
export function wholeFrom(policy: RetentionPolicy, now: bigint): bigint {
  const { duration, windowHours, cutBefore = TIME_MIN } = policy;
  const due = expiredBefore({ duration, windowHours }, now);
  return due > cutBefore ? due : cutBefore;
}

/** Without a note of what was removed: all that may have been. */
function assumedCut({ duration, grace, windowHours }: RetentionPolicy, now: bigint): bigint {
  const kept = grace !== undefined && grace.until > now ? grace.duration : duration;
  return expiredBefore({ duration: kept, windowHours }, now);
}

/** Only whole windows are removed. */
function expiredBefore(
  { duration, windowHours }: Pick<RetentionPolicy, "duration" | "windowHours">,
  now: bigint,
): bigint {
  if (duration === 0n) return TIME_MIN;
  return BigInt(windowStartOf(now - duration, windowHours)) * HOUR;
}

/** Whether an existing policy matches `spec`, for CREATE DATABASE … WITH. */
export function matchesPolicy(policy: RetentionPolicy, spec: PolicySpec): boolean {
  if (spec.name !== undefined && spec.name !== policy.name) return false;
  if (spec.duration !== undefined && spec.duration !== policy.duration) return false;
  if (spec.replication !== undefined && spec.replication !== policy.replication) return false;
  return normalShardDuration(spec.shardDuration, policy.duration) === policy.shardDuration;
}

/**
 * The shard duration of a policy: the requested one if possible, else the default for its duration.
 */
export function normalShardDuration(asked: bigint | undefined, duration: bigint): bigint {
  if (asked === undefined || asked === 0n) return defaultShardDuration(duration);
  return asked < HOUR ? HOUR : asked;
}

function defaultShardDuration(duration: bigint): bigint {
  if (duration === 0n || duration >= 180n * DAY) return 7n * DAY;
  return duration >= 2n * DAY ? DAY : HOUR;
}

function checkDuration(duration: bigint | undefined): void {
  if (duration === undefined || duration === 0n || duration >= HOUR) return;
  throw seriesError("INVALID_ARGUMENT", "retention policy duration must be at least 1h0m0s");
}

/** Throws for a name that could be no folder, for databases and policies alike. */
export function checkName(name: string): void {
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

export function policyOfRow({ grace, cutBefore, ...row }: PolicyRow): RetentionPolicy {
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

export function rowOfPolicy({ grace, cutBefore, ...policy }: RetentionPolicy): PolicyRow {
  return {
    ...policy,
    duration: String(policy.duration),
    shardDuration: String(policy.shardDuration),
    ...(grace && { grace: { duration: String(grace.duration), until: String(grace.until) } }),
    ...(cutBefore !== undefined && { cutBefore: String(cutBefore) }),
  };
}
