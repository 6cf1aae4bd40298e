/** The keys of an external sort: their order, and their form in a run. */
import { readArray } from "../../bson/read.ts";
import type { BsonArray } from "../../bson/types.ts";
import { written } from "../../bson/write.ts";
import { encodeInSteps, isLargeValue, LARGE_BYTES, valuesInSteps } from "../large-values.ts";
import type { SortKey } from "../sort-order.ts";
import type { Working } from "../steps.ts";
import { bytesOfValue } from "../value-memory.ts";

export interface KeyOrder<K> {
  compare(a: K, b: K): number;
  /** A string in which each character is a byte. */
  encode(key: K): string;
  decode(text: string): K;
  /** The same with pauses; undefined: the key is small. */
  encodeLarge?(key: K): Working<string> | undefined;
  decodeLarge?(text: string): Working<K> | undefined;
  /** Its memory. */
  bytesOf(key: K): number;
}

/** Keys as ordered-key.ts makes them. */
export const byteOrder: KeyOrder<string> = {
  compare: (a, b) => (a < b ? -1 : a === b ? 0 : 1),
  encode: (key) => key,
  decode: (text) => text,
  bytesOf: bytesOfValue,
};

/** Keys of several values, for orders that bytes cannot express, such as that of a collation. */
export function valueOrder<K extends SortKey>(compare: (a: K, b: K) => number): KeyOrder<K> {
  return {
    compare,
    encode(key) {
      const bytes = written((writer) => key.forEach((each, at) => writer.item(at, each ?? null)));
      return bytes.toString("latin1");
    },
    decode: (text) => readArray(Buffer.from(text, "latin1"), 0) as SortKey as K,
    encodeLarge: (key) => (isLargeValue(key as BsonArray) ? encodeValues(key) : undefined),
    decodeLarge: (text) => (text.length > LARGE_BYTES ? decodeValues<K>(text) : undefined),
    bytesOf: (key) => bytesOfValue(key as BsonArray),
  };
}

function* encodeValues(key: SortKey): Working<string> {
  const fields = new Map(key.map((each, at) => [String(at), each ?? null]));
  return (yield* encodeInSteps(fields)).toString("latin1");
}

function* decodeValues<K extends SortKey>(text: string): Working<K> {
  const fields = yield* valuesInSteps(Buffer.from(text, "latin1"));
  return [...fields.values()] as SortKey as K;
}
