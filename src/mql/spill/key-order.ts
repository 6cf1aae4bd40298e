/** Defines how the keys of an external sort are compared and how they are serialized in a run. */
import { readArray } from "../../bson/read.ts";
import type { BsonArray } from "../../bson/types.ts";
import { buildBsonDocument } from "../../bson/write.ts";
import { encodeInSteps, isLargeValue, LARGE_BYTES, valuesInSteps } from "../large-values.ts";
import type { SortKey } from "../sort-order.ts";
import type { Working } from "../steps.ts";
import { bytesOfValue } from "../value-memory.ts";

export interface KeyOrder<K> {
  compare(a: K, b: K): number;
  /** Serializes a key to a string with one byte per character. */
  encode(key: K): string;
  decode(text: string): K;
  /** Versions of encode() and decode() that pause. They return undefined for a small key. */
  encodeLarge?(key: K): Working<string> | undefined;
  decodeLarge?(text: string): Working<K> | undefined;
  /** Estimates the memory use of a key. */
  bytesOf(key: K): number;
}

/** The order of the byte-string keys that ordered-key.ts builds. */
export const byteOrder: KeyOrder<string> = {
  compare: (a, b) => (a < b ? -1 : a === b ? 0 : 1),
  encode: (key) => key,
  decode: (text) => text,
  bytesOf: bytesOfValue,
};

/**
 * Returns a KeyOrder for arrays of values. It is used for orders that bytes cannot express, such as
 * a collation.
 */
export function valueOrder<K extends SortKey>(compare: (a: K, b: K) => number): KeyOrder<K> {
  return {
    compare,
    encode(key) {
      const bytes = buildBsonDocument((writer) =>
        key.forEach((each, at) => writer.item(at, each ?? null)),
      );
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
