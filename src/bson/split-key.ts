/** Splits and decodes compound keys, which are concatenated sort keys (see ordered-key.ts). */
import type { Key } from "../base/key.ts";
import { readKeyText, readKeyU32 } from "../base/key.ts";
import { typeSortRanks } from "./ordered-key.ts";
import type { BsonValue } from "./types.ts";

const OBJECT_ID_BYTES = 12;
const NUMBER_BYTES = 8;

/**
 * Returns the end of the sort key that starts at `at`. Set `isInverted` for a key from
 * toDescendingKey().
 */
export function endOfOrderedKey(key: Key, at: number, isInverted: boolean): number {
  const reader = new KeyReader(key, isInverted);
  return reader.afterValue(reader.byteAt(at), at + 1);
}

class KeyReader {
  readonly #key: Key;
  readonly #mask: number;

  constructor(key: Key, isInverted: boolean) {
    this.#key = key;
    this.#mask = isInverted ? 0xff : 0;
  }

  /** Returns the byte at `at`, or 0 past the end of the key, so that every loop terminates. */
  byteAt(at: number): number {
    return at < this.#key.length ? this.#key.charCodeAt(at) ^ this.#mask : 0;
  }

  /** Returns the position after a value. `at` is the position after its type class byte. */
  afterValue(typeClass: number, at: number): number {
    switch (typeClass) {
      case typeSortRanks.number:
        return this.#afterNumber(at + NUMBER_BYTES);
      case typeSortRanks.string:
      case typeSortRanks.code:
        return this.#afterText(at);
      case typeSortRanks.document:
        return this.#afterItems(at, true);
      case typeSortRanks.array:
        return this.#afterItems(at, false);
      case typeSortRanks.binary:
        return at + 5 + ((readKeyU32(this.#key, at) ^ (this.#mask === 0 ? 0 : -1)) >>> 0);
      case typeSortRanks.objectId:
        return at + OBJECT_ID_BYTES;
      case typeSortRanks.boolean:
        return at + 1;
      case typeSortRanks.date:
      case typeSortRanks.timestamp:
        return at + NUMBER_BYTES;
      case typeSortRanks.regex:
        return this.#afterText(this.#afterText(at));
      case typeSortRanks.dbPointer:
        return this.#afterText(at) + 1 + OBJECT_ID_BYTES;
      case typeSortRanks.codeWithScope:
        return this.#afterItems(this.#afterText(at), true);
      default:
        return at;
    }
  }

  /** The digits of a negative number are inverted, so they end with ff instead of 00. */
  #afterNumber(at: number): number {
    if (this.byteAt(at) === 0) return at + 1;
    let next = at + 3;
    while (this.byteAt(next) !== 0 && this.byteAt(next) !== 0xff) next++;
    return next + 1;
  }

  #afterText(at: number): number {
    let next = at;
    while (this.byteAt(next) !== 0 || this.byteAt(next + 1) === 0xff) next++;
    return next + 2;
  }

  #afterItems(at: number, hasNames: boolean): number {
    let next = at;
    while (this.byteAt(next) !== 0) {
      next = this.afterValue(this.byteAt(next), hasNames ? this.#afterText(next + 1) : next + 1);
    }
    return next + 1;
  }
}

const scratch = new DataView(new ArrayBuffer(NUMBER_BYTES));

/**
 * Decodes the key of null, a string, a boolean or a number that is exact as a double. Returns
 * undefined for other keys. The number type is lost, because 5 and 5.0 have the same key.
 */
export function decodeOrderedKey(key: Key): BsonValue | undefined {
  switch (key.charCodeAt(0)) {
    case typeSortRanks.null:
      return null;
    case typeSortRanks.string:
      return readKeyText(key, 1).text;
    case typeSortRanks.boolean:
      return key.charCodeAt(1) === 1;
    case typeSortRanks.number:
      return key.length === NUMBER_BYTES + 2 ? doubleAt(key, 1) : undefined;
    default:
      return undefined;
  }
}

function doubleAt(key: Key, at: number): number {
  const high = readKeyU32(key, at);
  const low = readKeyU32(key, at + 4);
  const isNegative = high < 0x80000000;
  scratch.setUint32(0, isNegative ? ~high : high - 0x80000000);
  scratch.setUint32(4, isNegative ? ~low : low);
  return scratch.getFloat64(0);
}
