/**
 * Parses the tags of ordinary series keys, which are well-formed, sorted and free of escapes.
 * Consecutive lines share most tags, so an unchanged tag is returned as the same object. It then
 * costs only a comparison, both here and in the index.
 */
import { asciiCodes, binaryStringAt } from "./line-scan.ts";
import { timeColumnName } from "./line-text.ts";
import type { Tag } from "../index/series-tags.ts";

const noTags: readonly Tag[] = [];
const noBytes = Buffer.alloc(0);

export class FastTagParser {
  /** The tags of the previous key, its buffer, and the start and end of each tag in that buffer. */
  #tags = noTags;
  #bytes: Buffer = noBytes;
  readonly #starts: number[] = [];
  readonly #ends: number[] = [];
  /** The end position of the tag that was just parsed. */
  #at = 0;

  /**
   * Parses the tags between the comma after the measurement and `end`, as binary strings. Returns
   * undefined if they need scanLine(). The range must contain no backslash or space.
   */
  read(bytes: Buffer, start: number, end: number): readonly Tag[] | undefined {
    const before = this.#tags;
    const tags: Tag[] = [];
    let wasKnown = true;
    this.#tags = noTags;
    for (this.#at = start; this.#at < end;) {
      const tagIndex = tags.length;
      const from = this.#at + 1;
      const isKnown = tagIndex < before.length && this.#isKnown(tagIndex, bytes, { from, end });
      const tag = isKnown ? before[tagIndex] : this.#parse(bytes, from, end);
      if (tag === undefined) return undefined;
      // Two adjacent reused tags are already known to be in order.
      if (!(isKnown && wasKnown) && tagIndex > 0 && tag[0] <= (tags[tagIndex - 1] as Tag)[0]) {
        return undefined;
      }
      this.#starts[tagIndex] = from;
      this.#ends[tagIndex] = this.#at;
      tags.push(tag);
      wasKnown = isKnown;
    }
    this.#tags = tags;
    this.#bytes = bytes;
    return tags;
  }

  /** Releases the previous key and its buffer. */
  forget(): void {
    this.#tags = noTags;
    this.#bytes = noBytes;
  }

  /**
   * Returns whether the previous key had the same tag at this position, and skips the tag if so.
   */
  #isKnown(
    tagIndex: number,
    bytes: Buffer,
    { from, end }: { readonly from: number; readonly end: number },
  ): boolean {
    const last = this.#bytes;
    const start = this.#starts[tagIndex] as number;
    const to = from + (this.#ends[tagIndex] as number) - start;
    if (to > end || (to < end && bytes[to] !== asciiCodes.comma)) return false;
    const shift = start - from;
    for (let i = from; i < to; i++) if (bytes[i] !== last[i + shift]) return false;
    this.#at = to;
    return true;
  }

  #parse(bytes: Buffer, from: number, end: number): Tag | undefined {
    const equals = endOfPart(bytes, from, end);
    if (equals === end || equals === from || bytes[equals] !== asciiCodes.equals) return undefined;
    const valueEnd = endOfPart(bytes, equals + 1, end);
    if (valueEnd === equals + 1 || bytes[valueEnd] === asciiCodes.equals) return undefined;
    const key = binaryStringAt(bytes, from, equals);
    this.#at = valueEnd;
    return key === timeColumnName ? undefined : [key, binaryStringAt(bytes, equals + 1, valueEnd)];
  }
}

/** Returns the position of the next comma or equals sign, or `end`. */
function endOfPart(bytes: Buffer, start: number, end: number): number {
  let i = start;
  while (i < end && bytes[i] !== asciiCodes.comma && bytes[i] !== asciiCodes.equals) i++;
  return i;
}
