/**
 * The library's interface to Redis keys. Each namespace has one keyspace, which RESP clients share.
 * Strings passed as bytes are encoded as UTF-8.
 */
import type { ListScope, SetScope, SortedScope } from "./collections-api.ts";
import type { Bytes, Promised, Value } from "./zmap-api.ts";

/** Conditions and expiry of set(). */
export interface KeySetOptions {
  /** Expires after this many seconds; at most one of `ex`, `px`, `keepTtl`. */
  readonly ex?: number;
  /** Expires after this many milliseconds. */
  readonly px?: number;
  /** Keeps the present expiry of the key; otherwise set() removes it. */
  readonly keepTtl?: boolean;
  /** Sets the key only if it does not exist. */
  readonly nx?: boolean;
  /** Sets the key only if it exists. */
  readonly xx?: boolean;
  /** Returns the previous value. Fails if the key does not hold a string. */
  readonly get?: boolean;
}

/** The result of set(). */
export interface KeySetResult {
  /** False if `nx` or `xx` prevented the write. */
  readonly stored: boolean;
  /** The previous value, if `get` was set. */
  readonly old: Buffer | undefined;
}

/** A field of a hash and its value. */
export interface HashEntry {
  readonly field: Buffer;
  readonly value: Buffer;
}

/** Options of scan(). */
export interface KeyScanOptions {
  /** A glob pattern, as in Redis: * ? [a-z] \x. */
  readonly match?: string;
  readonly type?: "string" | "hash" | "list" | "set" | "zset" | "stream";
  /** Starts the scan after this key. */
  readonly after?: Bytes;
}

/** Operations on hashes. Deleting the last field deletes the key. */
export interface HashScope {
  /** Returns the value of a field, or undefined if it does not exist. */
  get(key: Bytes, field: Bytes): Buffer | undefined;
  /** Sets fields and returns how many of them are new. */
  set(key: Bytes, fields: Readonly<Record<string, Value>>): number;
  /** Deletes fields and returns how many of them existed. */
  delete(key: Bytes, ...fields: Bytes[]): number;
  /** Returns all fields and values in byte order of the fields; empty if the key does not exist. */
  getAll(key: Bytes): HashEntry[];
  /** Adds `by` (default 1) to a 64-bit integer and returns the result. A missing field is 0. */
  increment(key: Bytes, field: Bytes, by?: bigint | number): bigint;
}

/** The key operations that are available both inside and outside a transaction. */
export interface KeyOperations {
  /** Returns the string value of a key, or undefined if the key does not exist. */
  get(key: Bytes): Buffer | undefined;
  /** Sets a key to a string value, optionally with a condition or an expiry. */
  set(key: Bytes, value: Value, options?: KeySetOptions): KeySetResult;
  /** Deletes keys and returns how many of them existed. */
  delete(...keys: Bytes[]): number;
  /** Returns how many of the keys exist. A key that is given twice counts twice. */
  exists(...keys: Bytes[]): number;
  /** Sets the key to expire after `ms` milliseconds. Returns whether the key exists. */
  expire(key: Bytes, ms: number): boolean;
  /** Returns the time to live in ms: Infinity without an expiry, undefined for a missing key. */
  ttl(key: Bytes): number | undefined;
  /** Removes the expiry of the key. Returns whether it had one. */
  persist(key: Bytes): boolean;
  /** Adds `by` (default 1) to a 64-bit integer and returns the result. A missing key is 0. */
  increment(key: Bytes, by?: bigint | number): bigint;
  /** Returns the type of a key, or undefined if the key does not exist. */
  type(key: Bytes): "string" | "hash" | "list" | "set" | "zset" | "stream" | undefined;
  readonly hash: HashScope;
  readonly list: ListScope;
  readonly sets: SetScope;
  readonly sorted: SortedScope;
}

/** Keys in a running transaction: reads see the transaction's own writes. */
export interface KeysScope extends KeyOperations {
  /**
   * Iterates over keys in byte order. Read the result before the transaction's function returns.
   */
  scan(options?: KeyScanOptions): Iterable<Buffer>;
}

/**
 * The keys of a namespace. Each call is a separate transaction, and resolves when everything it
 * wrote or read is durable.
 */
export interface KeysApi extends Promised<KeyOperations> {
  /**
   * Iterates over keys in byte order, reading them in batches. A key that exists during the whole
   * scan is returned; a key that is created or deleted during the scan may or may not be.
   */
  scan(options?: KeyScanOptions): AsyncIterable<Buffer>;
}
