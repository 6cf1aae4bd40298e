/**
 * A page of a run file holds sorted entries, each a key with a value or a tombstone.
 *
 *   entries     shared length, suffix length, value code (varints), suffix, value
 *   offsets     u16 for each entry: where it starts
 *   count       u16
 *   checksum    u32: crc32 of all preceding bytes, seeded with the page's offset in the file
 *
 * All numbers are little-endian. Keys are prefix-compressed in groups of 16. The first entry of a
 * group, its leader, stores the whole key. The other entries store how many bytes they share with
 * the leader, and the remaining suffix. So any entry can be read by its index, and the binary
 * search compares only leaders. Value code 0 is a tombstone, and n + 1 is a value of n bytes.
 *
 * Invariant: every entry starts below entryStartMax, because a page is full well before that
 * offset.
 */
import { crc32 } from "node:zlib";
import { assert } from "../../base/assert.ts";
import { commonPrefixLength } from "../../base/key.ts";
import type { Key } from "../../base/key.ts";
import { varintSize, writeVarint } from "../../base/protobuf.ts";

/** The number of entries in a prefix-compression group. */
const groupEntries = 16;
/** A page is full when its entries reach this size. */
export const pageBytesTarget = 8 * 1024;
/** The highest offset at which an entry can start, since offsets are u16. */
const entryStartMax = 0xffff;
const offsetBytes = 2;
/** The size of the entry count and the checksum at the end of a page. */
const trailerBytes = 6;
/** Up to this length, a JavaScript loop is faster than a native call. */
const loopBytesMax = 40;
/** A value that fills at least 1/viewedPart of its page is returned as a view instead of a copy. */
const viewedPart = 4;

/** Builds pages one after another in a reused buffer. */
export class PageBuilder {
  #bytes = Buffer.allocUnsafeSlow(4 * pageBytesTarget);
  #length = 0;
  readonly #starts: number[] = [];
  #leader: Key = "";

  get count(): number {
    return this.#starts.length;
  }

  get isFull(): boolean {
    return this.#length >= pageBytesTarget;
  }

  add(key: Key, value: Uint8Array | null): void {
    const isLeader = this.#starts.length % groupEntries === 0;
    if (isLeader) this.#leader = key;
    const shared = isLeader ? 0 : commonPrefixLength(this.#leader, key);
    const suffixBytes = key.length - shared;
    const valueBytes = value === null ? 0 : value.length;
    const valueCode = value === null ? 0 : valueBytes + 1;
    assert(this.#length <= entryStartMax, "Page must not be added to when it is full");
    this.#reserve(suffixBytes + valueBytes + 3 * varintSize(Math.max(valueCode, key.length)));
    this.#starts.push(this.#length);
    const bytes = this.#bytes;
    let at = writeVarint(bytes, this.#length, shared);
    at = writeVarint(bytes, at, suffixBytes);
    at = writeVarint(bytes, at, valueCode);
    writeLatin1(bytes, at, shared === 0 ? key : key.slice(shared));
    at += suffixBytes;
    if (value !== null) bytes.set(value, at);
    this.#length = at + valueBytes;
  }

  /** Returns the finished page, which is valid until the next call, and resets the builder. */
  finish(fileOffset: number): Buffer {
    this.#reserve(this.#starts.length * offsetBytes + trailerBytes);
    const bytes = this.#bytes;
    let at = this.#length;
    for (const start of this.#starts) at = bytes.writeUInt16LE(start, at);
    at = bytes.writeUInt16LE(this.#starts.length, at);
    at = bytes.writeUInt32LE(crc32(bytes.subarray(0, at), fileOffset >>> 0), at);
    this.#length = 0;
    this.#starts.length = 0;
    return bytes.subarray(0, at);
  }

  #reserve(more: number): void {
    const needed = this.#length + more;
    if (needed <= this.#bytes.length) return;
    const grown = Buffer.allocUnsafeSlow(Math.max(needed, 2 * this.#bytes.length));
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
  }
}

/** A scratch buffer for assembling a key from its shared prefix and its suffix. */
const keyScratch = Buffer.alloc(entryStartMax);

/** A page that was read and checked. Its bytes never change. */
export class RunPage {
  readonly bytes: Buffer;
  readonly count: number;
  readonly #offsetsAt: number;
  // These four fields describe the current entry, which #decodeEntry() has decoded.
  #shared = 0;
  #suffixAt = 0;
  #suffixBytes = 0;
  #valueCode = 0;

  /** Returns the page, or undefined if its checksum does not match. */
  static parse(bytes: Buffer, fileOffset: number): RunPage | undefined {
    const end = bytes.length - 4;
    if (end < trailerBytes - 4) return undefined;
    const sum = crc32(bytes.subarray(0, end), fileOffset >>> 0);
    return sum === bytes.readUInt32LE(end) ? new RunPage(bytes) : undefined;
  }

  private constructor(bytes: Buffer) {
    this.bytes = bytes;
    const countAt = bytes.length - trailerBytes;
    this.count = bytes.readUInt16LE(countAt);
    this.#offsetsAt = countAt - this.count * offsetBytes;
  }

  /** Returns the index of the first entry whose key is >= `target`, or `count` if there is none. */
  find(target: Key): number {
    let low = 0;
    let high = Math.ceil(this.count / groupEntries);
    // Track how many leading bytes the keys at the two search bounds share with the target. All
    // keys between them share at least the smaller count, so comparisons can skip those bytes.
    let lowCommon = 0;
    let highCommon = 0;
    while (low < high) {
      const middle = (low + high) >>> 1;
      this.#decodeEntry(middle * groupEntries);
      const common = this.#sharedWith(target, lowCommon < highCommon ? lowCommon : highCommon);
      if (this.#isBefore(target, common)) {
        low = middle + 1;
        lowCommon = common;
      } else {
        high = middle;
        highCommon = common;
      }
    }
    return low === 0 ? 0 : this.#findInGroup(low - 1, target, lowCommon);
  }

  /** Returns the index of the last entry whose key is <= `target`, or -1 if there is none. */
  floor(target: Key): number {
    const at = this.find(target);
    return at < this.count && this.isAt(at, target) ? at : at - 1;
  }

  /** Whether the entry's key is `target`. */
  isAt(entry: number, target: Key): boolean {
    this.#decodeEntry(entry);
    const shared = this.#shared;
    if (shared + this.#suffixBytes !== target.length) return false;
    if (this.#compareSuffix(target, shared) !== 0) return false;
    if (shared === 0) return true;
    this.#decodeEntry(entry - (entry % groupEntries));
    const { bytes } = this;
    const leaderAt = this.#suffixAt;
    for (let i = 0; i < shared; i++) {
      if (bytes[leaderAt + i] !== target.charCodeAt(i)) return false;
    }
    return true;
  }

  key(entry: number): Key {
    this.#decodeEntry(entry);
    const { bytes } = this;
    const shared = this.#shared;
    const suffixAt = this.#suffixAt;
    const suffixBytes = this.#suffixBytes;
    if (shared === 0) return bytes.toString("latin1", suffixAt, suffixAt + suffixBytes);
    this.#decodeEntry(entry - (entry % groupEntries));
    copyBytes(bytes, { from: this.#suffixAt, length: shared, to: 0 });
    copyBytes(bytes, { from: suffixAt, length: suffixBytes, to: shared });
    return keyScratch.toString("latin1", 0, shared + suffixBytes);
  }

  /** Returns the value, which the caller may keep, or null for a tombstone. */
  value(entry: number): Buffer | null {
    this.#decodeEntry(entry);
    if (this.#valueCode === 0) return null;
    const length = this.#valueCode - 1;
    const at = this.#suffixAt + this.#suffixBytes;
    if (length * viewedPart >= this.bytes.length) return this.bytes.subarray(at, at + length);
    const copy = Buffer.allocUnsafe(length);
    const { bytes } = this;
    if (length > loopBytesMax) bytes.copy(copy, 0, at, at + length);
    else for (let i = 0; i < length; i++) copy[i] = bytes[at + i] as number;
    return copy;
  }

  /**
   * Returns a view of the value inside the page, or null for a tombstone. The caller must not keep
   * it.
   */
  view(entry: number): Buffer | null {
    this.#decodeEntry(entry);
    if (this.#valueCode === 0) return null;
    const at = this.#suffixAt + this.#suffixBytes;
    return this.bytes.subarray(at, at + this.#valueCode - 1);
  }

  isTombstone(entry: number): boolean {
    this.#decodeEntry(entry);
    return this.#valueCode === 0;
  }

  /** Returns the offset of an entry's value in `bytes`. The entry must not be a tombstone. */
  valueStart(entry: number): number {
    this.#decodeEntry(entry);
    return this.#suffixAt + this.#suffixBytes;
  }

  /**
   * Searches a prefix-compression group whose first key sorts before `target` and shares `common`
   * leading bytes with it.
   */
  #findInGroup(group: number, target: Key, common: number): number {
    const first = group * groupEntries;
    const end = Math.min(this.count, first + groupEntries);
    for (let entry = first + 1; entry < end; entry++) {
      this.#decodeEntry(entry);
      // Skip this entry: it matches the group's first key at the byte where the target differs, so
      // it also sorts before the target.
      if (this.#shared > common) continue;
      if (this.#shared < common || this.#compareSuffix(target, common) >= 0) return entry;
    }
    return end;
  }

  /**
   * Returns the length of the common prefix of `target` and the current entry's key. The entry must
   * be the first of its prefix-compression group, which stores its whole key. The first `known`
   * bytes are assumed to match.
   */
  #sharedWith(target: Key, known: number): number {
    const { bytes } = this;
    const at = this.#suffixAt;
    const length = Math.min(this.#suffixBytes, target.length);
    let common = known;
    while (common < length && bytes[at + common] === target.charCodeAt(common)) common++;
    return common;
  }

  /**
   * Returns whether the current entry sorts before `target`. It must be the first of its
   * prefix-compression group, which stores its whole key, and share exactly `common` leading bytes
   * with `target`.
   */
  #isBefore(target: Key, common: number): boolean {
    if (common === target.length) return false;
    if (common === this.#suffixBytes) return true;
    return (this.bytes[this.#suffixAt + common] as number) < target.charCodeAt(common);
  }

  /** Compares the current entry's suffix with the part of `target` that starts at `from`. */
  #compareSuffix(target: Key, from: number): number {
    const { bytes } = this;
    const at = this.#suffixAt;
    const length = Math.min(this.#suffixBytes, target.length - from);
    for (let i = 0; i < length; i++) {
      const difference = (bytes[at + i] as number) - target.charCodeAt(from + i);
      if (difference !== 0) return difference;
    }
    return this.#suffixBytes - (target.length - from);
  }

  #decodeEntry(entry: number): void {
    const { bytes } = this;
    const slot = this.#offsetsAt + entry * offsetBytes;
    let at = (bytes[slot] as number) | ((bytes[slot + 1] as number) << 8);
    let byte = bytes[at++] as number;
    let value = byte & 0x7f;
    for (let shift = 7; byte > 0x7f; shift += 7) {
      byte = bytes[at++] as number;
      value |= (byte & 0x7f) << shift;
    }
    this.#shared = value;
    byte = bytes[at++] as number;
    value = byte & 0x7f;
    for (let shift = 7; byte > 0x7f; shift += 7) {
      byte = bytes[at++] as number;
      value |= (byte & 0x7f) << shift;
    }
    this.#suffixBytes = value;
    byte = bytes[at++] as number;
    value = byte & 0x7f;
    for (let factor = 0x80; byte > 0x7f; factor *= 0x80) {
      byte = bytes[at++] as number;
      value += (byte & 0x7f) * factor;
    }
    this.#valueCode = value;
    this.#suffixAt = at;
  }
}

function writeLatin1(into: Buffer, at: number, text: string): void {
  const { length } = text;
  if (length > loopBytesMax) {
    into.write(text, at, length, "latin1");
    return;
  }
  for (let i = 0; i < length; i++) into[at + i] = text.charCodeAt(i);
}

interface Copy {
  readonly from: number;
  readonly length: number;
  readonly to: number;
}

function copyBytes(bytes: Buffer, { from, length, to }: Copy): void {
  if (length > loopBytesMax) {
    bytes.copy(keyScratch, to, from, from + length);
    return;
  }
  for (let i = 0; i < length; i++) keyScratch[to + i] = bytes[from + i] as number;
}
