/**
 * The library's interface to ordered maps. Each namespace has one map from bytes to bytes, sorted
 * by key. Strings passed as bytes are encoded as UTF-8.
 */
import type { MutationKind } from "../../models/zmap/mutations.ts";
import type { KeySelector } from "../../models/zmap/scan.ts";

/** A key or value. A string is encoded as UTF-8. */
export type Bytes = string | Uint8Array;

/** A value to store. A number is stored as its decimal string. */
export type Value = Bytes | number | bigint;

/** A key of an ordered map and its value. */
export interface ZMapEntry {
  readonly key: Buffer;
  readonly value: Buffer;
}

/** A key range from `begin` (inclusive) to `end` (exclusive). Default: all keys. */
export interface ZMapBounds {
  readonly begin?: Bytes;
  readonly end?: Bytes;
}

/** Which entries of an ordered map are read, and in which order. */
export interface ZMapRange extends ZMapBounds {
  /** Maximum number of entries. Default 100. */
  readonly limit?: number;
  /** Reads in descending key order. */
  readonly reverse?: boolean;
}

/**
 * Operations on numeric values. `T` is the result type: bigint for I64, number for F64, a decimal
 * string for D128. `Taken` is the additional type accepted as input.
 */
export interface ZMapNumbers<T, Taken = T> {
  /** Returns the number stored at a key, or undefined if the key does not exist. */
  get(key: Bytes): T | undefined;
  /** Stores a number at a key. */
  set(key: Bytes, value: T | Taken): void;
  /** Adds `delta` to the number stored at a key. A missing value counts as zero. */
  increment(key: Bytes, delta: T | Taken): void;
}

/** An ordered map in a running transaction: reads see the transaction's own writes. */
export interface ZMapScope {
  /** Returns the value of a key, or undefined if the key does not exist. */
  get(key: Bytes): Buffer | undefined;
  /** Sets the value of a key. */
  set(key: Bytes, value: Value): void;
  /** Deletes a key. */
  delete(key: Bytes): void;
  /** Deletes all keys in a range. */
  deleteRange(bounds: ZMapBounds): void;
  /** Returns the entries of a range in key order, at most 100 by default. */
  range(range: ZMapRange): ZMapEntry[];
  /** Returns the key at or next to `key`, chosen by a selector such as "first_greater_than". */
  key(key: Bytes, selector: KeySelector): Buffer | undefined;
  /** Applies an atomic operation, such as "ADD" or "BIT_OR", with `param` to the value of a key. */
  mutate(key: Bytes, kind: MutationKind, param: Bytes): void;
  /** 64-bit integers. An increment that overflows is rejected. */
  readonly i64: ZMapNumbers<bigint, number>;
  /** Finite double-precision numbers. */
  readonly f64: ZMapNumbers<number>;
  /** Decimals of up to 34 digits. */
  readonly d128: ZMapNumbers<string, number | bigint>;
}

/** The methods of `T`, each returning a promise. */
export type Promised<T> = {
  readonly [Name in keyof T]: T[Name] extends (...args: infer Args) => infer Result
    ? (...args: Args) => Promise<Result>
    : Promised<T[Name]>;
};

/**
 * The ordered map of a namespace. Each call is a separate transaction, and resolves when everything
 * it wrote or read is durable.
 */
export interface ZMapApi extends Promised<ZMapScope> {
  /** Resolves when the durable value of the key changes. Rejects when `signal` aborts. */
  watch(key: Bytes, options?: { readonly signal?: AbortSignal }): Promise<void>;
}
