/**
 * Encodes the values of a tag in byte order, each with the ids of the series that have it.
 *
 *   entry   the length of the prefix shared with the previous value, the length and bytes of the
 *           rest, and the id count; then either the single id, or the byte length of the id list,
 *           the first id and the deltas between ids
 *
 * Numbers are LEB128. A value with many ids has several consecutive entries.
 */
import { commonPrefixLength } from "../../../base/key.ts";
import { varintSize, writeVarint } from "../../../base/protobuf.ts";
import { IndexByteReader, IndexByteWriter, LEB128_BYTES_MAX } from "../columns/index-bytes.ts";
import type { SeriesIds } from "./series-ids.ts";

const FIRST_VALUE_BYTES = 64;
/** Up to this length, copying in a loop is faster than a native call. */
const LOOP_BYTES_MAX = 40;

/** Appends entries to a block. */
export class TagValueBlockWriter {
  readonly #writer = new IndexByteWriter();
  #last = "";

  /** Resets the writer for a new block. */
  clear(): void {
    this.#writer.at = 0;
    this.#last = "";
  }

  get length(): number {
    return this.#writer.at;
  }

  /** Returns a view of the written bytes, which is valid until the next add(). */
  written(): Buffer {
    return this.#writer.written();
  }

  /** Appends a value with the first `count` of `ids`. Both values and ids must be ascending. */
  add(value: string, ids: SeriesIds, count = ids.length): void {
    const writer = this.#writer;
    const shared = commonPrefixLength(this.#last, value);
    this.#last = value;
    writer.leb(shared);
    writer.leb(value.length - shared);
    writer.binary(shared === 0 ? value : value.slice(shared));
    writer.leb(count);
    if (count === 1) writer.leb(ids[0] as number);
    else this.#addMany(ids, count);
  }

  #addMany(ids: SeriesIds, count: number): void {
    const writer = this.#writer;
    writer.reserve((count + 1) * LEB128_BYTES_MAX);
    const { bytes } = writer;
    // Leave space for the length prefix, which is known only after the ids are written.
    const start = writer.at + LEB128_BYTES_MAX;
    let at = start;
    let before = 0;
    for (let i = 0; i < count; i++) {
      const id = ids[i] as number;
      at = writeVarint(bytes, at, id - before);
      before = id;
    }
    writer.leb(at - start);
    bytes.copyWithin(writer.at, start, at);
    writer.at += at - start;
  }
}

/** Iterates over the entries of a block. */
export class TagValueBlockReader {
  readonly #reader: IndexByteReader;
  #bytes = Buffer.allocUnsafe(FIRST_VALUE_BYTES);
  #length = 0;
  #value: string | undefined;
  #count = 0;
  #firstId = 0;
  #idsAt = 0;

  /** The entries start at offset `at` of `bytes`. */
  constructor(bytes: Uint8Array, at = 0) {
    this.#reader = new IndexByteReader(bytes, at);
  }

  /** The current entry's value, as a binary string. */
  get value(): string {
    return (this.#value ??= this.#bytes.toString("latin1", 0, this.#length));
  }

  /** The number of series in the current entry. */
  get count(): number {
    return this.#count;
  }

  /** Advances to the next entry. Returns false at the end. */
  next(): boolean {
    const reader = this.#reader;
    if (reader.isDone) return false;
    const shared = reader.leb();
    const rest = reader.leb();
    const length = shared + rest;
    if (rest > 0 || length !== this.#length) this.#value = undefined;
    this.#length = length;
    if (length > this.#bytes.length) this.#grow();
    const { bytes, at } = reader;
    if (rest > LOOP_BYTES_MAX) bytes.copy(this.#bytes, shared, at, at + rest);
    else for (let i = 0; i < rest; i++) this.#bytes[shared + i] = bytes[at + i] as number;
    reader.at = at + rest;
    this.#count = reader.leb();
    if (this.#count === 1) {
      this.#firstId = reader.leb();
    } else {
      const idsBytes = reader.leb();
      this.#idsAt = reader.at;
      reader.at += idsBytes;
    }
    return true;
  }

  /** Compares the current value with `other`, and returns a negative number if it sorts first. */
  compare(other: string): number {
    const bytes = this.#bytes;
    const length = Math.min(this.#length, other.length);
    for (let i = 0; i < length; i++) {
      const difference = (bytes[i] as number) - other.charCodeAt(i);
      if (difference !== 0) return difference;
    }
    return this.#length - other.length;
  }

  readIds(): SeriesIds {
    const ids = new Uint32Array(this.#count);
    this.copyIds(ids, 0);
    return ids;
  }

  /**
   * Copies the current entry's ids into `into` at index `start`. The array must be large enough.
   */
  copyIds(into: SeriesIds, start: number): void {
    if (this.#count === 1) {
      into[start] = this.#firstId;
      return;
    }
    const { bytes } = this.#reader;
    let at = this.#idsAt;
    let id = 0;
    for (let i = 0; i < this.#count; i++) {
      let byte = bytes[at++] as number;
      let difference = byte & 0x7f;
      for (let factor = 0x80; byte >= 0x80; factor *= 0x80) {
        byte = bytes[at++] as number;
        difference += (byte & 0x7f) * factor;
      }
      id += difference;
      into[start + i] = id;
    }
  }

  #grow(): void {
    const grown = Buffer.allocUnsafe(this.#length * 2);
    this.#bytes.copy(grown);
    this.#bytes = grown;
  }
}

/** Returns a copy of `bytes` in which `shift` is added to the ids of the entries from `start` on. */
export function shiftIdsInEntries(bytes: Uint8Array, start: number, shift: number): Buffer {
  const reader = new IndexByteReader(bytes, start);
  const writer = new IndexByteWriter();
  writer.reserve(2 * bytes.length);
  let copied = 0;
  while (!reader.isDone) {
    reader.leb();
    const rest = reader.leb();
    reader.at += rest;
    const count = reader.leb();
    writer.raw(bytes, copied, reader.at);
    const listBytes = count === 1 ? 0 : reader.leb();
    const listEnd = reader.at + listBytes;
    const firstId = reader.leb() + shift;
    copied = reader.at;
    if (count > 1) {
      // The deltas stay the same, but the first id may have become longer.
      writer.leb(varintSize(firstId) + listEnd - copied);
      reader.at = listEnd;
    }
    writer.leb(firstId);
  }
  writer.raw(bytes, copied, bytes.length);
  return writer.written();
}
