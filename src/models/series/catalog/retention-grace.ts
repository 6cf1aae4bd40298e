/**
 * A retention policy that is shortened keeps its points for a grace period of one day, in case the
 * change was a mistake. Restoring the duration within that time loses no data.
 */
import { HOUR_NS_BIGINT } from "./series-time.ts";

export const RETENTION_GRACE_NS = 24n * HOUR_NS_BIGINT;

export interface RetentionGrace {
  /** The previous retention duration in nanoseconds, or 0 for unlimited. */
  readonly duration: bigint;
  /** The end of the grace period, in nanoseconds since 1970. */
  readonly until: bigint;
}

export interface RetentionWithGrace {
  /** The retention duration in nanoseconds, or 0 for unlimited. */
  readonly duration: bigint;
  readonly grace?: RetentionGrace | undefined;
}

/** Returns the grace period after a change of duration, or undefined if none is needed. */
export function gracePeriodAfterChange(
  { duration: before, grace }: RetentionWithGrace,
  duration: bigint,
  now: bigint,
): RetentionGrace | undefined {
  const running = grace !== undefined && grace.until > now ? grace : undefined;
  const longest = running?.duration ?? before;
  if (!isShorter(duration, longest)) return undefined;
  // An equal or longer duration expires no additional points, so the current period continues.
  if (!isShorter(duration, before)) return running;
  return { duration: longest, until: now + RETENTION_GRACE_NS };
}

/** Returns when the window that ends at `end` expires, or undefined if it never does. */
export function windowExpiryTime(
  { duration, grace }: RetentionWithGrace,
  end: bigint,
): bigint | undefined {
  if (duration === 0n) return undefined;
  const expiry = end + duration;
  if (grace === undefined || grace.until <= expiry) return expiry;
  const before = grace.duration === 0n ? grace.until : end + grace.duration;
  return before < grace.until ? before : grace.until;
}

function isShorter(duration: bigint, than: bigint): boolean {
  return duration !== 0n && (than === 0n || duration < than);
}
