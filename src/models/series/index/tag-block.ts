/**
 * A tag block is an index row with the tags of consecutively created series of one measurement.
 * Most tags equal the tag at the same position in the previous series, so only changes are stored.
 *
 *   series   id minus the previous id (initially the id in the row key), tag count, tags
 *   tag      0: same as the tag at this position in the previous series
 *            1, length, bytes: a different value
 *            2, length, bytes, length, bytes: a different key and value
 *
 * Numbers are LEB128. Keys and values are raw bytes, and tags are sorted by key.
 */
import type { IndexByteWriter } from "../columns/index-bytes.ts";
import { IndexByteReader } from "../columns/index-bytes.ts";
import type { Tag } from "./series-tags.ts";

/** The maximum number of series in a block. A lookup decodes half of them on average. */
export const SERIES_PER_TAG_BLOCK_MAX = 64;
/** The size in bytes at which a block is considered full. */
export const TAG_BLOCK_TARGET_BYTES = 8 * 1024;

const noTags: readonly Tag[] = [];

export interface TaggedSeries {
  readonly id: number;
  /** The tags as binary strings, sorted by key. */
  readonly tags: readonly Tag[];
}

/** Writes one block of series beginning at `start`, and returns the index of the first one left. */
export function writeTagBlock(
  writer: IndexByteWriter,
  series: readonly TaggedSeries[],
  start: number,
): number {
  writer.at = 0;
  let index = start;
  let before = series[start]?.id ?? 0;
  let last = noTags;
  const end = Math.min(series.length, start + SERIES_PER_TAG_BLOCK_MAX);
  while (index < end && writer.at < TAG_BLOCK_TARGET_BYTES) {
    const { id, tags } = series[index++] as TaggedSeries;
    writer.leb(id - before);
    writer.leb(tags.length);
    for (let i = 0; i < tags.length; i++) writeTag(writer, tags[i] as Tag, last[i]);
    before = id;
    last = tags;
  }
  return index;
}

function writeTag(writer: IndexByteWriter, tag: Tag, before: Tag | undefined): void {
  if (tag === before) return writer.leb(0);
  const [key, value] = tag;
  const isKeySame = before !== undefined && before[0] === key;
  if (isKeySame && before[1] === value) return writer.leb(0);
  writer.leb(isKeySame ? 1 : 2);
  if (!isKeySame) {
    writer.leb(key.length);
    writer.binary(key);
  }
  writer.leb(value.length);
  writer.binary(value);
}

/** Iterates over the series of a block. */
export class TagBlockReader {
  readonly #reader: IndexByteReader;
  readonly #tags: Tag[] = [];
  #id: number;
  #isBegun = false;

  constructor(firstId: number, bytes: Uint8Array) {
    this.#reader = new IndexByteReader(bytes);
    this.#id = firstId;
  }

  /** The id of the current series. */
  get id(): number {
    return this.#id;
  }

  /** The tags of the current series, as binary strings. next() modifies the array. */
  get tags(): readonly Tag[] {
    return this.#tags;
  }

  /** Advances to the next series. Returns false at the end. */
  next(): boolean {
    const reader = this.#reader;
    if (reader.isDone) return false;
    this.#isBegun = true;
    this.#id += reader.leb();
    const count = reader.leb();
    const tags = this.#tags;
    tags.length = Math.min(tags.length, count);
    for (let index = 0; index < count; index++) {
      const change = reader.leb();
      if (change === 0) continue;
      const key = change === 1 ? (tags[index] as Tag)[0] : reader.binary(reader.leb());
      tags[index] = [key, reader.binary(reader.leb())];
    }
    return true;
  }

  /** Advances to the series with this id. Returns false if it is missing or was already passed. */
  seek(id: number): boolean {
    while (this.#id < id || !this.#isBegun) if (!this.next()) return false;
    return this.#id === id;
  }
}

/** Decodes all series of a block. */
export function readTagBlock(firstId: number, bytes: Uint8Array): TaggedSeries[] {
  const block = new TagBlockReader(firstId, bytes);
  const series: TaggedSeries[] = [];
  while (block.next()) series.push({ id: block.id, tags: block.tags.slice() });
  return series;
}
