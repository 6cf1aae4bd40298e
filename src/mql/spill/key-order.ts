/** Defines how the keys of an external sort are compared and how they are serialized in a run. */
import { readArray } from "../../bson/read.ts";
import type { BsonArray } from "../../bson/types.ts";
import { buildBsonDocument } from "../../bson/write.ts";
import {
  encodeDocumentInSteps,
  isLargeValue,
  LARGE_VALUE_BYTES,
  decodeDocumentInSteps,
} from "../large-values.ts";
import type { SortKey } from "../sort-order.ts";
import type { Pausable } from "../steps.ts";
import { measureValueMemory } from "../value-memory.ts";

export interface KeyOrder<K> {
  compare(a: K, b: K): number;
  /** Serializes a key to a string with one byte per character. */
  encode(key: K): string;
  decode(text: string): K;
  /**
   * Versions of encode() and decode() that yield to the event loop. They return undefined for a
   * small key.
   */
  encodeLarge?(key: K): Pausable<string> | undefined;
  decodeLarge?(text: string): Pausable<K> | undefined;
  /** Estimates the memory use of a key. */
  bytesOf(key: K): number;
}

/** The order of the byte-string keys that ordered-key.ts builds. */
export const byteKeyOrder: KeyOrder<string> = {
  compare: (a, b) => (a < b ? -1 : a === b ? 0 : 1),
  encode: (key) => key,
  decode: (text) => text,
  bytesOf: measureValueMemory,
};

/**
 * Returns a KeyOrder for arrays of values. It is used for orders that bytes cannot express, such as
 * a collation.
 */
export function valueKeyOrder<K extends SortKey>(compare: (a: K, b: K) => number): KeyOrder<K> {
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
    decodeLarge: (text) => (text.length > LARGE_VALUE_BYTES ? decodeValues<K>(text) : undefined),
    bytesOf: (key) => measureValueMemory(key as BsonArray),
  };
}

function* encodeValues(key: SortKey): Pausable<string> {
  const fields = new Map(key.map((each, at) => [String(at), each ?? null]));
  return (yield* encodeDocumentInSteps(fields)).toString("latin1");
}

function* decodeValues<K extends SortKey>(text: string): Pausable<K> {
  const fields = yield* decodeDocumentInSteps(Buffer.from(text, "latin1"));
  return [...fields.values()] as SortKey as K;
}
