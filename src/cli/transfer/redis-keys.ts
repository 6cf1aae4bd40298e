/** Keys of Redis, wherever they come from. */

/** A string or hash, or part of a large hash. */
export interface RedisKey {
  readonly key: Buffer;
  readonly value: Buffer | readonly Buffer[];
  /** Unix time in milliseconds; undefined: it stays. */
  readonly expiresAt: number | undefined;
  /** Not the first part of its hash. */
  readonly isMore?: boolean;
}

/** A key that CronosDB has no type for. */
export interface OtherKey {
  readonly key: Buffer;
  /** What it is, such as "a list". */
  readonly kind: string;
  readonly expiresAt?: number | undefined;
}

export const EXPIRING_FIELDS = "a hash with fields that expire";

export type RedisKeys = AsyncIterable<RedisKey | OtherKey>;

const SHOWN_MAX = 100;

export function shownKey(key: Buffer): string {
  const text = key.toString("utf8", 0, SHOWN_MAX * 4 + 1);
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
}
