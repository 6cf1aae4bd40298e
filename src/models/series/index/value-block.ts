/**
 * Values of a tag and the series that have them, in the order of the values' bytes.
 *
 *   entry   how many bytes the value begins with that the one before does, the length and the bytes
 *           of the rest; how many ids; one: the id; more: the length of what follows, the first id,
 *           and how much larger each is than the one before
 *
 * Numbers are LEB128. A value with many ids has several entries, one after the other.
 */
import { sharedBytes } from "../../../base/key.ts";
import { writeVarint } from "../../../base/protobuf.ts";
import { IndexReader, IndexWriter, LEB_BYTES_MAX } from "../columns/index-bytes.ts";
import type { SeriesIds } from "./series-ids.ts";

const FIRST_VALUE_BYTES = 64;
/** Up to this length a loop is faster than a call that leaves JavaScript. */
const LOOP_BYTES_MAX = 40;

/** Writes entries one after the other. */
export class ValueBlockWriter {
  readonly #writer = new IndexWriter();
  #last = "";

  /** Starts again. */
  clear(): void {
    this.#writer.at = 0;
    this.#last = "";
  }

  get length(): number {
    return this.#writer.at;
  }

  /** To be read before the next add(). */
  written(): Buffer {
    return this.#writer.written();
  }

  /** Values must be ascending; ids, too, of which the first `count` are taken. */
  add(value: string, ids: SeriesIds, count = ids.length): void {
    const writer = this.#writer;
    const shared = sharedBytes(this.#last, value);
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
    writer.reserve((count + 1) * LEB_BYTES_MAX);
    const { bytes } = writer;
    // The length goes in front, when it is known.
    const start = writer.at + LEB_BYTES_MAX;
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

/** Iterates over entries. */
export class ValueBlock {
  readonly #reader: IndexReader;
  #bytes = Buffer.allocUnsafe(FIRST_VALUE_BYTES);
  #length = 0;
  #value: string | undefined;
  #count = 0;
  #firstId = 0;
  #idsAt = 0;

  /** The entries are in `bytes` from `at` on. */
  constructor(bytes: Uint8Array, at = 0) {
    this.#reader = new IndexReader(bytes, at);
  }

  /** Binary. */
  get value(): string {
    return (this.#value ??= this.#bytes.toString("latin1", 0, this.#length));
  }

  /** How many series the entry has. */
  get count(): number {
    return this.#count;
  }

  /** The least of its ids. */
  get firstId(): number {
    if (this.#count === 1) return this.#firstId;
    return new IndexReader(this.#reader.bytes, this.#idsAt).leb();
  }

  /** Moves to the next entry; false: there is none. */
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

  /** Less than 0: the value is before `other`; 0: it is the same. */
  compare(other: string): number {
    const bytes = this.#bytes;
    const length = Math.min(this.#length, other.length);
    for (let i = 0; i < length; i++) {
      const difference = (bytes[i] as number) - other.charCodeAt(i);
      if (difference !== 0) return difference;
    }
    return this.#length - other.length;
  }

  /** Copies the ids of the entry to `into`, where there is room, from `start` on. */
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
