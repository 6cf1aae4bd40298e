/** Collects line protocol as bytes. The caller checks `free` before it appends. */
import { dataViewOfBytes } from "../../../../models/series/lines/byte-words.ts";

/** What a byte of a name needs: nothing, a backslash, or the general code of series-key.ts. */
const PLAIN = 0;
const ESCAPED = 1;
const UNUSUAL = 2;
const BACKSLASH = 92;
const ZERO = 48;
const BILLION = 1e9;

const byteKinds = Uint8Array.from({ length: 256 }, (_, code) => {
  if (code < 32 || code > 126 || code === BACKSLASH) return UNUSUAL;
  return ", =".includes(String.fromCharCode(code)) ? ESCAPED : PLAIN;
});

/** Tests four bytes at once. It accepts those from "-" to "~", except "=" and the backslash. */
function isPlainWord(word: number): boolean {
  const outside = word | (word - 0x2d2d2d2d) | (word + 0x01010101);
  const special = ((word ^ 0x3d3d3d3d) - 0x01010101) | ((word ^ 0x5c5c5c5c) - 0x01010101);
  return ((outside | special) & 0x80808080) === 0;
}

export class LineBytes {
  /** The position of the next byte. Lowering it discards what follows. */
  at = 0;
  readonly #bytes: Buffer;
  readonly #words: DataView;
  #taken = 0;

  constructor(capacity: number) {
    this.#bytes = Buffer.allocUnsafe(capacity);
    this.#words = dataViewOfBytes(this.#bytes);
  }

  get free(): number {
    return this.#bytes.length - this.at;
  }

  /** Returns the bytes since the last call, if there are any. */
  take(): Buffer | undefined {
    if (this.#taken === this.at) return undefined;
    return this.#bytes.subarray(this.#taken, (this.#taken = this.at));
  }

  byte(code: number): void {
    this.#bytes[this.at++] = code;
  }

  ascii(text: string): void {
    const bytes = this.#bytes;
    let { at } = this;
    for (let i = 0; i < text.length; i++) bytes[at++] = text.charCodeAt(i);
    this.at = at;
  }

  /** Appends a tag's key or value, escaped. Returns false unless it is ordinary ASCII. */
  tagText(source: DataView, start: number, end: number): boolean {
    const bytes = this.#bytes;
    let { at } = this;
    let i = start;
    for (const words = this.#words; i + 4 <= end; i += 4, at += 4) {
      const word = source.getInt32(i, true);
      if (!isPlainWord(word)) break;
      words.setInt32(at, word, true);
    }
    for (; i < end; i++) {
      const code = source.getUint8(i);
      if (byteKinds[code] !== PLAIN) {
        if (byteKinds[code] === UNUSUAL) return false;
        bytes[at++] = BACKSLASH;
      }
      bytes[at++] = code;
    }
    this.at = at;
    return true;
  }

  /** Appends a copy of earlier bytes. */
  repeat(start: number, end: number): void {
    this.#bytes.copyWithin(this.at, start, end);
    this.at += end - start;
  }

  /** Appends a finite number, in at most 25 bytes. */
  number(value: number): void {
    if (Object.is(value, -0)) return this.ascii("-0");
    if (value < 0 || !Number.isSafeInteger(value)) return this.ascii(String(value));
    if (value < BILLION) return this.#digits(value, 1);
    const low = value % BILLION;
    this.#digits((value - low) / BILLION, 1);
    this.#digits(low, 9);
  }

  #digits(value: number, widthMin: number): void {
    let width = 1;
    for (let limit = 10; value >= limit; limit *= 10) width++;
    const start = this.at;
    this.at += Math.max(width, widthMin);
    for (let at = this.at - 1, rest = value | 0; at >= start; at--, rest = (rest / 10) | 0)
      this.#bytes[at] = ZERO + (rest % 10);
  }
}
