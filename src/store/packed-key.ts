/**
 * Keys in an Int32Array, where they are hashed, compared and copied four bytes at a time, and where
 * the garbage collector does not see them.
 *
 *   word 0     length in bytes
 *   word 1…    the bytes, big-endian, padded with zeros
 */
import { charCodeList, decodeLatin1, SHORT_STRING_LENGTH_MAX } from "../base/buffer-view.ts";
import type { Key } from "../base/key.ts";
import { keyBytesMax } from "./base-tree.ts";

/**
 * Range bounds longer than this are truncated to it. It is one byte more than the longest row key,
 * so a truncated bound still sorts between the same rows and equals no row's key.
 */
const PACKED_BYTES_MAX = keyBytesMax + 1;
const SIGN = -0x80000000;

/** Returns the number of words in a packed key of `length` bytes, including the length word. */
export function packedWordCount(length: number): number {
  return (length + 7) >> 2;
}

/** A reusable buffer that holds one packed key and its hash, for lookups. */
export class PackedKey {
  readonly words = new Int32Array(packedWordCount(PACKED_BYTES_MAX));
  wordCount = 1;
  hash = 0;
  text: Key = "";

  pack(key: Key): this {
    if (key === this.text) return this;
    const { words } = this;
    const length = Math.min(key.length, PACKED_BYTES_MAX);
    let hash = length;
    let count = 1;
    let at = 0;
    for (; at + 4 <= length; at += 4) {
      const high = (key.charCodeAt(at) << 24) | ((key.charCodeAt(at + 1) & 0xff) << 16);
      const word = high | ((key.charCodeAt(at + 2) & 0xff) << 8) | (key.charCodeAt(at + 3) & 0xff);
      words[count++] = word;
      hash = mix(hash, word);
    }
    if (at < length) {
      let word = 0;
      for (; at < length; at++) word = (word << 8) | (key.charCodeAt(at) & 0xff);
      word <<= 32 - 8 * (length & 3);
      words[count++] = word;
      hash = mix(hash, word);
    }
    words[0] = length;
    this.wordCount = count;
    this.hash = mix(hash, 0);
    this.text = key;
    return this;
  }

  equals(other: Int32Array, at: number): boolean {
    const { words, wordCount } = this;
    for (let i = 0; i < wordCount; i++) if (words[i] !== other[at + i]) return false;
    return true;
  }

  /**
   * Returns a negative number if this key sorts first. The first `sharedBytes` bytes are assumed to
   * be equal.
   */
  compare(other: Int32Array, at: number, sharedBytes = 0): number {
    const { words } = this;
    const otherLength = other[at] as number;
    const end = Math.min(this.wordCount, packedWordCount(otherLength));
    for (let i = 1 + (sharedBytes >> 2); i < end; i++) {
      const own = words[i] as number;
      const theirs = other[at + i] as number;
      if (own !== theirs) return (own ^ SIGN) < (theirs ^ SIGN) ? -1 : 1;
    }
    return (words[0] as number) - otherLength;
  }

  copyTo(target: Int32Array, at: number): void {
    const { words, wordCount } = this;
    for (let i = 0; i < wordCount; i++) target[at + i] = words[i] as number;
  }
}

function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1);
  const again = Math.imul(product ^ (product >>> 16), 0x85ebca6b);
  return again ^ (again >>> 15);
}

const current = new PackedKey();

/**
 * Packs a key into a shared buffer, which is valid until the next call. Consecutive calls with the
 * same key, such as lookups in several layers and a write, pack it only once.
 */
export function packKey(key: Key): PackedKey {
  return current.pack(key);
}

const unpackedBytes = Buffer.alloc(4 * packedWordCount(PACKED_BYTES_MAX));
const unpackedWords = new DataView(unpackedBytes.buffer, unpackedBytes.byteOffset);

export function unpackKey(words: Int32Array, at: number): Key {
  const length = words[at] as number;
  if (length <= SHORT_STRING_LENGTH_MAX) return unpackShortKey(words, at + 1, length);
  for (let byte = 0; byte < length; byte += 4) {
    unpackedWords.setInt32(byte, words[at + 1 + (byte >> 2)] as number);
  }
  return decodeLatin1(unpackedBytes, 0, length);
}

/** A scan unpacks the key of each row, so a short one is not copied to a buffer first. */
function unpackShortKey(words: Int32Array, first: number, length: number): Key {
  const codes = charCodeList(length);
  let byte = 0;
  let at = first;
  for (; byte + 4 <= length; byte += 4) {
    const word = words[at++] as number;
    codes[byte] = word >>> 24;
    codes[byte + 1] = (word >> 16) & 0xff;
    codes[byte + 2] = (word >> 8) & 0xff;
    codes[byte + 3] = word & 0xff;
  }
  for (let shift = 24; byte < length; shift -= 8)
    codes[byte++] = ((words[at] as number) >> shift) & 0xff;
  return String.fromCharCode(...codes);
}

/** Returns the four bytes of a key at `offset`, as a signed number with the same sort order. */
export function sortableKeyWord(words: Int32Array, at: number, offset: number): number {
  const end = at + packedWordCount(words[at] as number);
  const first = at + 1 + (offset >> 2);
  const shift = 8 * (offset & 3);
  const high = first < end ? (words[first] as number) << shift : 0;
  const low = shift > 0 && first + 1 < end ? (words[first + 1] as number) >>> (32 - shift) : 0;
  return (high | low) ^ SIGN;
}

/** Length of the common prefix of two keys, in bytes. */
export function sharedPrefixLength(words: Int32Array, a: number, b: number): number {
  const length = Math.min(words[a] as number, words[b] as number);
  for (let i = 1; i < packedWordCount(length); i++) {
    const difference = (words[a + i] as number) ^ (words[b + i] as number);
    if (difference !== 0) return Math.min(length, 4 * (i - 1) + (Math.clz32(difference) >> 3));
  }
  return length;
}
