/**
 * Tags of keys without escapes, as clients send them: ascending, nothing wrong with them. Lines
 * that follow each other have most of their tags in common: such a tag is the same object again, so
 * that it costs a comparison of bytes, here and where it is indexed.
 */
import { byte, textAt } from "./line-scan.ts";
import { timeName } from "./line-text.ts";
import type { Tag } from "../index/series-tags.ts";

const noTags: readonly Tag[] = [];
const noBytes = Buffer.alloc(0);

export class PlainTags {
  /** Of the last key, and where in its bytes each begins and ends. */
  #tags = noTags;
  #bytes: Buffer = noBytes;
  readonly #starts: number[] = [];
  readonly #ends: number[] = [];
  /** Where the tag ends that was read. */
  #at = 0;

  /**
   * The tags (binary) between the end of the measurement, where a comma is, and `end`; undefined if
   * there is anything about them that scanLine() has to look at. There is no backslash and no
   * space.
   */
  read(bytes: Buffer, start: number, end: number): readonly Tag[] | undefined {
    const before = this.#tags;
    const tags: Tag[] = [];
    let wasKnown = true;
    this.#tags = noTags;
    for (this.#at = start; this.#at < end;) {
      const place = tags.length;
      const from = this.#at + 1;
      const isKnown = place < before.length && this.#isKnown(place, bytes, { from, end });
      const tag = isKnown ? before[place] : this.#parse(bytes, from, end);
      if (tag === undefined) return undefined;
      // Two that are known are in order, since they were.
      if (!(isKnown && wasKnown) && place > 0 && tag[0] <= (tags[place - 1] as Tag)[0]) {
        return undefined;
      }
      this.#starts[place] = from;
      this.#ends[place] = this.#at;
      tags.push(tag);
      wasKnown = isKnown;
    }
    this.#tags = tags;
    this.#bytes = bytes;
    return tags;
  }

  /** Forgets the last key, and its bytes. */
  forget(): void {
    this.#tags = noTags;
    this.#bytes = noBytes;
  }

  /** Whether the tag at this place of the last key is here again; goes to its end then. */
  #isKnown(
    place: number,
    bytes: Buffer,
    { from, end }: { readonly from: number; readonly end: number },
  ): boolean {
    const last = this.#bytes;
    const start = this.#starts[place] as number;
    const to = from + (this.#ends[place] as number) - start;
    if (to > end || (to < end && bytes[to] !== byte.comma)) return false;
    const shift = start - from;
    for (let i = from; i < to; i++) if (bytes[i] !== last[i + shift]) return false;
    this.#at = to;
    return true;
  }

  #parse(bytes: Buffer, from: number, end: number): Tag | undefined {
    const equals = endOfPart(bytes, from, end);
    if (equals === end || equals === from || bytes[equals] !== byte.equals) return undefined;
    const valueEnd = endOfPart(bytes, equals + 1, end);
    if (valueEnd === equals + 1 || bytes[valueEnd] === byte.equals) return undefined;
    const key = textAt(bytes, from, equals);
    this.#at = valueEnd;
    return key === timeName ? undefined : [key, textAt(bytes, equals + 1, valueEnd)];
  }
}

/** Where the next comma or equals sign is, or `end`. */
function endOfPart(bytes: Buffer, start: number, end: number): number {
  let i = start;
  while (i < end && bytes[i] !== byte.comma && bytes[i] !== byte.equals) i++;
  return i;
}
