/**
 * Defines branded number types that are shared between layers, so that the compiler catches
 * mix-ups. Only the functions below create branded values; arithmetic returns a plain number.
 */
import { assert } from "./assert.ts";

declare const tag: unique symbol;
type Brand<T, Name extends string> = T & { readonly [tag]: Name };

/**
 * The position of a record in its shard's log. Indexes start at 1 and have no gaps; 0 means "none".
 */
export type LogIndex = Brand<number, "LogIndex">;
/** The leader's term number, which is stored in every record and never decreases. */
export type Epoch = Brand<number, "Epoch">;
/** Unix milliseconds of the machine's wall clock; may step in both directions. */
export type WallTimeMs = Brand<number, "WallTimeMs">;
/** Unix ms on a shard's own clock: max(wall clock, last record's time); never goes back. */
export type ShardTimeMs = Brand<number, "ShardTimeMs">;

/** Validates `value` and brands it as a log index. */
export function logIndex(value: number): LogIndex {
  assert(Number.isSafeInteger(value) && value >= 0, "Log index must be a safe integer, 0 or more");
  return value as LogIndex;
}

/** Validates `value` and brands it as an epoch. */
export function epoch(value: number): Epoch {
  assert(Number.isInteger(value) && value >= 0 && value <= 0xffffffff, "Epoch must fit in 32 bits");
  return value as Epoch;
}

/** Brands `value` as a wall-clock time in Unix ms. */
export function wallTimeMs(value: number): WallTimeMs {
  return value as WallTimeMs;
}

/** Brands `value` as a shard time in Unix ms. */
export function shardTimeMs(value: number): ShardTimeMs {
  return value as ShardTimeMs;
}
