/** Keys of Redis, wherever they come from. Large ones travel in pieces. */
import { bytesOfPart } from "../../models/keys/rdb/value-parts.ts";
import type { ValuePart } from "../../models/keys/rdb/value-parts.ts";
import { DATABASES } from "../../models/namespaces/databases.ts";

/** A key, or a piece of a large one. */
export interface RedisKey {
  readonly key: Buffer;
  /** At least one. */
  readonly parts: readonly ValuePart[];
  /** Unix time in milliseconds; undefined: it stays. */
  readonly expiresAt: number | undefined;
  /** Not the first piece of its key. */
  readonly isMore?: boolean;
}

/** A key that CronosDB has no type for. */
export interface OtherKey {
  readonly key: Buffer;
  /** What it is, such as "an array". */
  readonly kind: string;
  readonly expiresAt?: number | undefined;
}

/** The keys that follow belong in this numbered database. */
export interface DatabaseStart {
  readonly database: number;
}

/** Without a wanted one, all databases that CronosDB has are copied. */
export function isWantedDatabase(database: number, wanted: number | undefined): boolean {
  return wanted === undefined ? database < DATABASES : database === wanted;
}

export const EXPIRING_FIELDS = "a hash with fields that expire";

/** They are code for the whole server, so copying keys must not replace them. */
export const LIBRARIES_NOT_COPIED =
  "Function libraries were not copied: use FUNCTION DUMP and FUNCTION RESTORE";

export type RedisKeys = AsyncIterable<RedisKey | OtherKey>;

/** The lowest value of --command-max-items. */
export const PIECE_PARTS = 1000;
export const PIECE_BYTES = 4 * 1024 * 1024;
const SHOWN_MAX = 100;

export function shownKey(key: Buffer): string {
  const text = key.toString("utf8", 0, SHOWN_MAX * 4 + 1);
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
}

export function bytesOfKey({ key, parts }: Pick<RedisKey, "key" | "parts">): number {
  return parts.reduce((sum, part) => sum + bytesOfPart(part), key.length);
}

/** Each piece has at most PIECE_PARTS parts and PIECE_BYTES, or one part. */
export function* piecesOf(whole: RedisKey): Generator<RedisKey, void> {
  const { parts, isMore = false } = whole;
  let first = 0;
  let bytes = 0;
  for (const [at, part] of parts.entries()) {
    const size = bytesOfPart(part);
    if (at > first && (bytes + size > PIECE_BYTES || at - first === PIECE_PARTS)) {
      yield { ...whole, parts: parts.slice(first, at), isMore: isMore || first > 0 };
      first = at;
      bytes = 0;
    }
    bytes += size;
  }
  yield first === 0 ? whole : { ...whole, parts: parts.slice(first), isMore: true };
}
