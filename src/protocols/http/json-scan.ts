/**
 * Estimates the cost of parsing a JSON text. JSON.parse() is synchronous, so a few MB of tiny
 * values would block all other clients for seconds.
 *
 * The scan reads the bytes in slices and skips strings. It adds up a weight that approximates the
 * time to parse and validate arrays, objects and previously unseen field names. The events of a
 * batch are split into pieces that are parsed separately. Text whose weight is still too high is
 * marked as heavy, and heavy-json.ts parses it.
 *
 *   {"events":[{"id":"a"},{"id":"b"},{"id":"c"}],"replace":true}
 *              └──── piece ────┘      └ piece ┘
 *
 * The scan does not validate the text, because every byte still goes through JSON.parse().
 */
import { CronosError } from "../../base/errors.ts";

/** The name of the top-level array that may be split into pieces. */
export const SPLITTABLE_ARRAY_FIELD_NAME = "events";
/**
 * The maximum nesting depth. Deeper values could overflow the stack of code that traverses them.
 */
export const JSON_DEPTH_MAX = 512;
/**
 * The maximum weight (estimated parsing cost) of text that is parsed on the main thread. It
 * corresponds to 40 to 100 ms.
 */
export const MAIN_THREAD_PARSE_COST_MAX = 400_000;
/** The maximum weight (estimated parsing cost) of a whole body, which bounds its memory use. */
export const BODY_PARSE_COST_MAX = 8_000_000;
/** A piece ends after the item with which it reaches `PIECE_WEIGHT` or `PIECE_BYTES`. */
const PIECE_WEIGHT = 40_000;
const PIECE_BYTES = 256 * 1024;

const LIST_WEIGHT = 3;
const NEW_NAME_WEIGHT = 8;
/** The number of bits in the hash set of field names. A few collisions do no harm. */
const NAME_HASH_BITS = 1 << 17;
const NAME_BYTES = 24;
/** Field names are not tracked in text smaller than this, which is always cheap to parse. */
const LIGHT_BYTES = 64 * 1024;
/**
 * The number of bytes of a string to scan in a loop before calling indexOf(). Most strings are
 * shorter.
 */
const NEAR_BYTES = 32;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const COLON = 0x3a;
const OPEN_LIST = 0x5b;
const CLOSE_LIST = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

/** The byte range of consecutive array items. `end` is exclusive. */
export interface JsonArrayChunkRange {
  readonly start: number;
  readonly end: number;
  /** Whether this is the last piece of the array. */
  readonly isLast: boolean;
  readonly isHeavy: boolean;
}

export class JsonCostScanner {
  /** The pieces of the events array, in order. Empty if the text should be parsed in one call. */
  readonly pieces: JsonArrayChunkRange[] = [];
  /** Whether the text outside the pieces is too heavy to parse on the main thread. */
  isHeavy = false;
  readonly #bytes: Buffer;
  /** A bit set of the hashes of the field names seen so far, or undefined for a small text. */
  readonly #names: Uint8Array | undefined;
  #at = 0;
  #levels = 0;
  /**
   * Whether the scan is inside a string. The next two fields are the bounds of the current or last
   * string.
   */
  #isInString = false;
  #stringStart = 0;
  #stringEnd = 0;
  /**
   * The weights of the whole text, of the current piece, and of the text around the events array.
   */
  #weight = 0;
  #pieceWeight = 0;
  #outerWeight = 0;
  #isOuterHeavy = false;
  #isInObject = false;
  /** Set while the scan is inside the events array. `start` is the offset of the current piece. */
  #list: { start: number; isCut: boolean } | undefined;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
    this.#names = bytes.length < LIGHT_BYTES ? undefined : new Uint8Array(NAME_HASH_BITS / 8);
  }

  /**
   * Scans the next `length` bytes, and returns true at the end of the text. Throws if the text is
   * nested too deeply or has too many values.
   */
  step(length: number): boolean {
    const bytes = this.#bytes;
    const end = Math.min(this.#at + length, bytes.length);
    let at = this.#at;
    while (at < end) {
      if (this.#isInString) {
        at = this.#string(at, end);
        continue;
      }
      const byte = bytes[at++] as number;
      if (byte === QUOTE) {
        this.#isInString = true;
        this.#stringStart = at;
      } else if (byte === COMMA) this.#comma(at - 1);
      else if (byte === COLON) this.#add(this.#nameWeight());
      else if (byte === OPEN_LIST || byte === OPEN_OBJECT) this.#open(byte, at);
      else if (byte === CLOSE_LIST || byte === CLOSE_OBJECT) this.#close(at - 1);
    }
    this.#at = at;
    return at >= bytes.length;
  }

  /** Scans the rest of a string, beyond `end` if it is long; returns where the scan continues. */
  #string(from: number, end: number): number {
    const bytes = this.#bytes;
    let at = from;
    while (at < end) {
      const near = Math.min(at + NEAR_BYTES, end);
      while (at < near && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1;
      if (at >= end) return at;
      const quote = bytes.indexOf(QUOTE, at);
      if (quote < 0) return bytes.length;
      let escapes = quote;
      while (escapes > at && bytes[escapes - 1] === BACKSLASH) escapes--;
      at = quote + 1;
      if ((quote - escapes) % 2 === 1) continue;
      this.#isInString = false;
      this.#stringEnd = quote;
      return at;
    }
    // `at` is past `end` if the byte at `end` is part of an escape sequence.
    return at;
  }

  #open(byte: number, at: number): void {
    this.#levels++;
    if (this.#levels > JSON_DEPTH_MAX) {
      const text = `Body must be JSON of at most ${JSON_DEPTH_MAX} levels: it is nested more deeply`;
      throw new CronosError("INVALID_ARGUMENT", text);
    }
    if (this.#levels === 1) this.#isInObject = byte === OPEN_OBJECT;
    if (this.#levels === 2 && byte === OPEN_LIST && this.#isInObject && this.#isEventsField) {
      this.#list = { start: at, isCut: false };
      this.#outerWeight = this.#pieceWeight;
      this.#isOuterHeavy = this.isHeavy;
      this.#pieceWeight = 0;
      this.isHeavy = false;
    }
    this.#add(LIST_WEIGHT);
  }

  #comma(at: number): void {
    this.#add(1);
    const list = this.#list;
    if (this.#levels !== 2 || list === undefined) return;
    if (this.#pieceWeight < PIECE_WEIGHT && at - list.start < PIECE_BYTES) return;
    this.#cut(list.start, at, false);
    list.start = at + 1;
    list.isCut = true;
    this.#pieceWeight = 0;
  }

  #close(at: number): void {
    const list = this.#list;
    if (this.#levels-- !== 2 || list === undefined) return;
    this.#list = undefined;
    if (list.isCut) {
      this.#cut(list.start, at, true);
      this.#pieceWeight = this.#outerWeight;
      this.isHeavy = this.#isOuterHeavy;
    } else {
      // The events array was not split and is parsed with the text around it, so add up their
      // weights.
      this.#pieceWeight += this.#outerWeight;
      this.isHeavy ||= this.#isOuterHeavy;
      this.#add(0);
    }
  }

  #cut(start: number, end: number, isLast: boolean): void {
    this.pieces.push({ start, end, isLast, isHeavy: this.isHeavy });
    this.isHeavy = false;
  }

  /** Whether the last string was the name of the events array. */
  get #isEventsField(): boolean {
    return (
      this.#bytes.toString("latin1", this.#stringStart, this.#stringEnd) ===
      SPLITTABLE_ARRAY_FIELD_NAME
    );
  }

  /**
   * Returns the weight of the field name that was just scanned. A new name weighs more than a
   * repeated one.
   */
  #nameWeight(): number {
    const bytes = this.#bytes;
    const names = this.#names;
    if (names === undefined) return 1;
    const end = this.#stringEnd;
    let hash = end - this.#stringStart;
    for (let at = Math.max(this.#stringStart, end - NAME_BYTES); at < end; at++) {
      hash = (Math.imul(hash, 31) + (bytes[at] as number)) | 0;
    }
    const bitIndex = (Math.imul(hash, 0x9e3779b1) >>> 0) % NAME_HASH_BITS;
    const bit = 1 << (bitIndex & 7);
    const known = names[bitIndex >> 3] as number;
    names[bitIndex >> 3] = known | bit;
    return (known & bit) === 0 ? NEW_NAME_WEIGHT : 1;
  }

  #add(weight: number): void {
    this.#weight += weight;
    this.#pieceWeight += weight;
    if (this.#pieceWeight > MAIN_THREAD_PARSE_COST_MAX) this.isHeavy = true;
    if (this.#weight > BODY_PARSE_COST_MAX) {
      throw new CronosError("TOO_LARGE", "Body has too many values: send them in several requests");
    }
  }
}
