/**
 * The tags of a series, as they are kept and as people write them. Kept: binary strings (one
 * character per byte), ascending by the bytes of the tag key. Written: the series key of 1.x,
 * "cpu,host=a,region=eu", with commas, equals signs and spaces escaped.
 */
import { mixBits } from "../../../base/mix-bits.ts";
import type { ValueRename } from "../catalog/measurement.ts";

/** Key and value. */
export type Tag = readonly [key: string, value: string];

/** Binary tags ascending by their keys; those that are so already are not copied. */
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

/** Binary tags, with the value of one replaced if it is `from`; the names are text. */
export function withRenamedValue(tags: readonly Tag[], names: ValueRename): readonly Tag[] {
  const key = binaryOf(names.tag);
  const from = binaryOf(names.from);
  return tags.flatMap((tag): Tag[] => {
    if (tag[0] !== key || tag[1] !== from) return [tag];
    return names.to === "" ? [] : [[key, binaryOf(names.to)]];
  });
}

/** The bytes of UTF-8 text as a binary string. */
export function binaryOf(text: string): string {
  return Buffer.from(text, "utf8").toString("latin1");
}

/** The text of a binary string of UTF-8. */
export function textOf(binary: string): string {
  return isPlain(binary) ? binary : Buffer.from(binary, "latin1").toString("utf8");
}

function isPlain(binary: string): boolean {
  for (let i = 0; i < binary.length; i++) if (binary.charCodeAt(i) > 0x7f) return false;
  return true;
}

/**
 * Writes series keys of one measurement as 1.x does. Tags that are the same objects as in the key
 * before are not written again.
 */
export class SeriesKeyWriter {
  readonly #name: string;
  readonly #tags: Tag[] = [];
  readonly #parts: string[] = [];

  constructor(measurement: string) {
    this.#name = binaryOf(measurement.replaceAll(/[, ]/g, "\\$&"));
  }

  /** Tags and the result are binary, so that they are ordered as their bytes are. */
  write(tags: readonly Tag[]): string {
    let text = this.#name;
    for (let place = 0; place < tags.length; place++) {
      const tag = tags[place] as Tag;
      if (tag !== this.#tags[place]) {
        this.#tags[place] = tag;
        this.#parts[place] = `,${escapeTag(tag[0])}=${escapeTag(tag[1])}`;
      }
      text += this.#parts[place] as string;
    }
    return text;
  }
}

/** Nearly all names need no escapes, and to test is much faster than to replace nothing. */
export function escapeTag(text: string): string {
  return /[,= ]/.test(text) ? text.replaceAll(/[,= ]/g, "\\$&") : text;
}

const BASIS = 0x811c9dc5;
const PRIME = 0x01000193;
/** Stands between texts: no byte. */
const END = 0x100;

/**
 * Hashes series to 32 bits, which are rarely equal for two of them. Tags that are the same objects
 * as those of the series before are not hashed again.
 */
export class TagsHasher {
  #tags: readonly Tag[] = [];
  readonly #hashes: number[] = [];

  /** Tags are binary and sorted. */
  hash(measurementId: number, tags: readonly Tag[]): number {
    const before = this.#tags;
    let hash = Math.imul(measurementId ^ BASIS, 0x85ebca6b);
    for (let place = 0; place < tags.length; place++) {
      const tag = tags[place] as Tag;
      if (tag !== before[place]) {
        this.#hashes[place] = mixBits(hashText(hashText(BASIS, tag[0]), tag[1]));
      }
      hash = Math.imul(hash ^ (this.#hashes[place] as number), PRIME) ^ (hash >>> 15);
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
