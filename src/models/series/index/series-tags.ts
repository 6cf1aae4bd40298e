/**
 * Helpers for the two representations of a series' tags. Internally, tags are binary strings (one
 * character per byte) sorted by key. Users see the series key of InfluxDB 1.x, such as
 * "cpu,host=a,region=eu", in which commas, equals signs and spaces are escaped.
 */
import { mixBits } from "../../../base/mix-bits.ts";
import type { TagValueRename } from "../catalog/measurement.ts";

export type Tag = readonly [key: string, value: string];

/** Returns binary-string tags sorted by key. An array that is already sorted is not copied. */
export function sortedTags(tags: readonly Tag[]): readonly Tag[] {
  for (let i = 1; i < tags.length; i++) {
    if ((tags[i - 1] as Tag)[0] > (tags[i] as Tag)[0]) {
      return tags.toSorted(([a], [b]) => (a < b ? -1 : a > b ? 1 : 0));
    }
  }
  return tags;
}

export function isSameTags(a: readonly Tag[], b: readonly Tag[]): boolean {
  if (a.length !== b.length) return false;
  for (let i = 0; i < a.length; i++) {
    const one = a[i] as Tag;
    const other = b[i] as Tag;
    if (one[0] !== other[0] || one[1] !== other[1]) return false;
  }
  return true;
}

/** Applies a tag value rename, given in ordinary strings, to binary-string tags. */
export function applyTagValueRename(tags: readonly Tag[], names: TagValueRename): readonly Tag[] {
  const key = toBinaryString(names.tag);
  const from = toBinaryString(names.from);
  return tags.flatMap((tag): Tag[] => {
    if (tag[0] !== key || tag[1] !== from) return [tag];
    return names.to === "" ? [] : [[key, toBinaryString(names.to)]];
  });
}

/** Encodes text as UTF-8 and returns the bytes as a binary string. */
export function toBinaryString(text: string): string {
  return Buffer.from(text, "utf8").toString("latin1");
}

/** Decodes a binary string of UTF-8 bytes. */
export function fromBinaryString(binary: string): string {
  return isAscii(binary) ? binary : Buffer.from(binary, "latin1").toString("utf8");
}

function isAscii(binary: string): boolean {
  for (let i = 0; i < binary.length; i++) if (binary.charCodeAt(i) > 0x7f) return false;
  return true;
}

/**
 * Formats the series keys of one measurement as InfluxDB 1.x does. It reuses the text of tags that
 * are the same objects as in the previous key.
 */
export class SeriesKeyFormatter {
  readonly #name: string;
  readonly #tags: Tag[] = [];
  readonly #parts: string[] = [];

  constructor(measurement: string) {
    this.#name = toBinaryString(measurement.replaceAll(/[, ]/g, "\\$&"));
  }

  /** Returns a series key. The tags and the key are binary strings, so keys sort in byte order. */
  write(tags: readonly Tag[]): string {
    let text = this.#name;
    for (let index = 0; index < tags.length; index++) {
      const tag = tags[index] as Tag;
      if (tag !== this.#tags[index]) {
        this.#tags[index] = tag;
        this.#parts[index] = `,${escapeTag(tag[0])}=${escapeTag(tag[1])}`;
      }
      text += this.#parts[index] as string;
    }
    return text;
  }
}

/**
 * Escapes a tag key or value. Few names need escaping, and a test is much faster than a replace.
 */
export function escapeTag(text: string): string {
  return /[,= ]/.test(text) ? text.replaceAll(/[,= ]/g, "\\$&") : text;
}

const BASIS = 0x811c9dc5;
const PRIME = 0x01000193;
/** The separator between hashed strings, which differs from every byte value. */
const END = 0x100;

/**
 * Computes 32-bit hashes of series. It reuses the hashes of tags that are the same objects as in
 * the previous series.
 */
export class TagsHasher {
  #tags: readonly Tag[] = [];
  readonly #hashes: number[] = [];

  /** The tags must be binary strings, sorted by key. */
  hash(measurementId: number, tags: readonly Tag[]): number {
    const before = this.#tags;
    let hash = Math.imul(measurementId ^ BASIS, 0x85ebca6b);
    for (let index = 0; index < tags.length; index++) {
      const tag = tags[index] as Tag;
      if (tag !== before[index]) {
        this.#hashes[index] = mixBits(hashText(hashText(BASIS, tag[0]), tag[1]));
      }
      hash = Math.imul(hash ^ (this.#hashes[index] as number), PRIME) ^ (hash >>> 15);
    }
    this.#tags = tags;
    return mixBits(hash);
  }
}

function hashText(start: number, text: string): number {
  let hash = start;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), PRIME);
  return Math.imul(hash ^ END, PRIME);
}
