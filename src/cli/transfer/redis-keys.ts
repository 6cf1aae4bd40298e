/**
 * Defines how Redis keys are represented during imports and exports. Large keys are transferred in
 * pieces.
 */
import { rdbElementByteSize } from "../../models/keys/rdb/value-elements.ts";
import type { RdbValueElement } from "../../models/keys/rdb/value-elements.ts";
import { DATABASES_PER_NAMESPACE } from "../../models/namespaces/databases.ts";

/** A key, or a piece of a large one. */
export interface RedisKeyWithValue {
  readonly key: Buffer;
  /** The elements of the value. There is at least one. */
  readonly parts: readonly RdbValueElement[];
  /** The expiry time in Unix milliseconds, or undefined if the key does not expire. */
  readonly expiresAt: number | undefined;
  /** True if this piece continues the previous piece's key. */
  readonly isMore?: boolean;
}

/** A key whose type CronosDB does not support. */
export interface UnsupportedKey {
  readonly key: Buffer;
  /** A description of the type, such as "an array". */
  readonly kind: string;
  readonly expiresAt?: number | undefined;
}

/** A marker that says which numbered database the following keys belong to. */
export interface DatabaseStartMarker {
  readonly database: number;
}

/**
 * Returns true if the database should be copied. Without `wanted`, that is every database that
 * CronosDB supports.
 */
export function isWantedDatabase(database: number, wanted: number | undefined): boolean {
  return wanted === undefined ? database < DATABASES_PER_NAMESPACE : database === wanted;
}

export const EXPIRING_HASH_DESCRIPTION = "a hash with fields that expire";

/**
 * The note for a source with Redis function libraries. They are not copied, because they would
 * replace those of the whole target server.
 */
export const LIBRARIES_NOT_COPIED_NOTE =
  "Function libraries were not copied: use FUNCTION DUMP and FUNCTION RESTORE";

export type RedisKeyIterable = AsyncIterable<RedisKeyWithValue | UnsupportedKey>;

/** The maximum number of elements per piece, equal to the lowest allowed --command-max-items. */
export const KEY_PIECE_ELEMENTS_MAX = 1000;
export const KEY_PIECE_BYTES_MAX = 4 * 1024 * 1024;
const SHOWN_MAX = 100;

export function formatKeyForMessage(key: Buffer): string {
  const text = key.toString("utf8", 0, SHOWN_MAX * 4 + 1);
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}…` : text;
}

export function keyAndValueByteLength({
  key,
  parts,
}: Pick<RedisKeyWithValue, "key" | "parts">): number {
  return parts.reduce((sum, part) => sum + rdbElementByteSize(part), key.length);
}

/**
 * Splits a key into pieces of at most KEY_PIECE_ELEMENTS_MAX elements and KEY_PIECE_BYTES_MAX. A
 * larger element gets its own piece.
 */
export function* splitKeyIntoPieces(whole: RedisKeyWithValue): Generator<RedisKeyWithValue, void> {
  const { parts, isMore = false } = whole;
  let first = 0;
  let bytes = 0;
  for (const [at, part] of parts.entries()) {
    const size = rdbElementByteSize(part);
    if (
      at > first &&
      (bytes + size > KEY_PIECE_BYTES_MAX || at - first === KEY_PIECE_ELEMENTS_MAX)
    ) {
      yield { ...whole, parts: parts.slice(first, at), isMore: isMore || first > 0 };
      first = at;
      bytes = 0;
    }
    bytes += size;
  }
  yield first === 0 ? whole : { ...whole, parts: parts.slice(first), isMore: true };
}
