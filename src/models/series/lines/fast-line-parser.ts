/**
 * The fast path of the line protocol parser. It handles lines whose fields are already known and
 * that have no escapes, except in the key of a cached series. It declines every other line without
 * side effects, which is why a new series is looked up only after the rest of the line is parsed.
 *
 * It allocates no objects per line, and strings only for string values and very long numbers.
 */
import { assert } from "../../../base/assert.ts";
import type { WriteBatchBuilder } from "./batch-builder.ts";
import { hasSpaceControlOrBackslash, dataViewOfBytes } from "./byte-words.ts";
import { fieldTypeCodes } from "../columns/field-type.ts";
import type { HashedSeriesKey, SeriesKeys } from "./key-cache.ts";
import { initialHashOfSeed, mixIntoHash } from "./key-cache.ts";
import { asciiCodes, SERIES_FIELD_KEY_BYTES_MAX, LINE_FIELDS_MAX } from "./line-scan.ts";
import type { LineIngestInput } from "./line-ingest-input.ts";
import type {
  CachedLineField,
  ShardGroupFieldLayout,
  MeasurementFieldLayout,
} from "./measurement-field-layout.ts";
import { inferTimestampPrecision } from "../catalog/precision.ts";
import { beyondRetentionMessage } from "./write-report.ts";

/** Integers with up to this many digits are exact, and dividing them by 10^n rounds correctly. */
const DIGITS_EXACT = 15;
/** The longest number that is passed to Number(). Longer ones need the full parser's checks. */
const NUMBER_BYTES_MAX = 26;
const powersOfTen = Float64Array.from({ length: DIGITS_EXACT + 1 }, (_, i) => 10 ** i);
/** Timestamps up to this many seconds are always in range. */
const SECONDS_SAFE = 9_223_372_035;
const TIME_DIGITS_MAX = 19;

const DECLINED = -1;

/**
 * Constants for the innermost loops. The bundler inlines these, but not the properties of
 * `asciiCodes`.
 */
const ZERO = 48;
const NINE = 57;
const COMMA = 44;
const EQUALS = 61;
const LOWER_I = 105;
/** Integers with up to this many digits fit in 31 bits. */
const DIGITS_SMALL = 9;

/** Resolves uncached series keys without escapes for the fast parser. It may decline a key. */
export interface SeriesKeyResolver {
  /** Returns the cached field layout of a measurement, whose name is a binary string. */
  shapeOf(source: LineIngestInput, name: string): MeasurementFieldLayout | undefined;
  /**
   * Finds or creates the series whose tags start at `tagsStart`. Returns -1 to decline the line.
   */
  seriesOf(key: HashedSeriesKey, shape: MeasurementFieldLayout, tagsStart: number): number;
}

/** If the key and fields are shorter than this, the key length limit need not be checked. */
const BYTES_SAFE = 60_000;

export class FastLineParser {
  readonly #keys: SeriesKeys<MeasurementFieldLayout>;
  readonly #newKeys: SeriesKeyResolver;
  #source: LineIngestInput | undefined;
  #batch: WriteBatchBuilder | undefined;
  #bytes: Buffer = Buffer.alloc(0);
  #words = dataViewOfBytes(this.#bytes);
  #end = 0;
  #seed = 0;
  #read = 0;
  /** The current line's series key, which is reused for each cache lookup. */
  readonly #key = { bytes: this.#bytes as Uint8Array, start: 0, end: 0, hash: 0 };
  /**
   * Whether the key contains a backslash. Such a key is only looked up in the cache, not parsed.
   */
  #isEscaped = false;
  #seconds = 0;
  #nanos = 0;
  /** The position of the previous timestamp, including its delimiters. A length of 0 means none. */
  #timeStart = 0;
  #timeLength = 0;

  constructor(keys: SeriesKeys<MeasurementFieldLayout>, newKeys: SeriesKeyResolver) {
    this.#keys = keys;
    this.#newKeys = newKeys;
  }

  /** Sets the request body to parse and the batch that receives its points. */
  begin(source: LineIngestInput, batch: WriteBatchBuilder): void {
    this.#source = source;
    this.#batch = batch;
    this.#timeLength = 0;
    this.#bytes = source.bytes;
    this.#words = dataViewOfBytes(source.bytes);
    this.#end = source.bytes.length;
    this.#seed = initialHashOfSeed(source.database.id);
    this.#key.bytes = source.bytes;
  }

  /** Returns the number of points parsed since the previous call. */
  takeParsedCount(): number {
    const read = this.#read;
    this.#read = 0;
    return read;
  }

  /** Parses the line at `start`. Returns the start of the next line, or -1 if it was declined. */
  read(start: number): number {
    const batch = this.#batch;
    assert(batch !== undefined && this.#source !== undefined, "Lines must be begun");
    const keyEnd = this.#readKey(start);
    if (keyEnd < 0) return DECLINED;
    const known = this.#keys.find(this.#key);
    if (known === undefined && this.#isEscaped) return DECLINED;
    const { seriesId } = this.#keys;
    const nameEnd = known === undefined ? this.#endOfName(start, keyEnd) : start;
    const shape = known ?? this.#shapeAt(this.#source, start, nameEnd);
    if (shape === undefined) return DECLINED;
    const fieldsEnd = this.#readFields(batch, shape.current, keyEnd + 1);
    const end = fieldsEnd < 0 ? DECLINED : this.#readTime(this.#source, fieldsEnd);
    if (end < 0) return this.#giveUp(batch);
    const { oldest, report } = this.#source;
    if (oldest !== undefined && this.#isBefore(oldest.seconds, oldest.nanos)) {
      if (known === undefined) return this.#giveUp(batch);
      batch.dropRow();
      report.dropBeyondRetention();
      report.noteLine({ start, end }, beyondRetentionMessage);
    } else {
      if (!this.#isInGroup(batch, shape, keyEnd + 1)) return this.#giveUp(batch);
      let id = seriesId;
      if (known === undefined) {
        const isSafe = fieldsEnd - start < BYTES_SAFE;
        id = isSafe ? this.#newKeys.seriesOf(this.#key, shape, nameEnd) : DECLINED;
        if (id < 0) return this.#giveUp(batch);
      }
      batch.addRow(shape.measurement.id, id);
      batch.setTime(this.#seconds, this.#nanos);
    }
    this.#read++;
    return end + 1;
  }

  /**
   * Returns whether the parsed fields exist in the point's shard group. They are parsed again if
   * the previous line belonged to a group with different fields.
   */
  #isInGroup(
    batch: WriteBatchBuilder,
    shape: MeasurementFieldLayout,
    fieldsStart: number,
  ): boolean {
    const { current } = shape;
    if (!shape.selectGroup(batch.policyId, this.#seconds)) return false;
    if (shape.current === current || shape.current?.hasAll(batch) === true) return true;
    batch.dropRow();
    return this.#readFields(batch, shape.current, fieldsStart) >= 0;
  }

  #giveUp(batch: WriteBatchBuilder): number {
    batch.dropRow();
    return DECLINED;
  }

  /** Returns the end position of the measurement name. */
  #endOfName(start: number, keyEnd: number): number {
    // indexOf() is not used, because it would search the whole rest of the body for a comma.
    let end = start;
    while (end < keyEnd && this.#bytes[end] !== COMMA) end++;
    return end;
  }

  /**
   * Returns the cached field layout of the line's measurement, or undefined for comments and blank
   * lines.
   */
  #shapeAt(
    source: LineIngestInput,
    start: number,
    nameEnd: number,
  ): MeasurementFieldLayout | undefined {
    const first = this.#bytes[start] as number;
    if (nameEnd === start || first <= asciiCodes.space || first === asciiCodes.hash)
      return undefined;
    return this.#newKeys.shapeOf(source, this.#bytes.toString("latin1", start, nameEnd));
  }

  #isBefore(seconds: number, nanos: number): boolean {
    return this.#seconds < seconds || (this.#seconds === seconds && this.#nanos < nanos);
  }

  /** Hashes the measurement and tags, and returns the position of the space after them. */
  #readKey(start: number): number {
    const words = this.#words;
    const limit = Math.min(this.#end, start + SERIES_FIELD_KEY_BYTES_MAX + 1);
    let hash = this.#seed;
    let i = start;
    for (; i + 4 <= limit; i += 4) {
      const word = words.getInt32(i, true);
      if (hasSpaceControlOrBackslash(word)) break;
      hash = mixIntoHash(hash, word);
    }
    const end = this.#endOfKey(i, limit);
    if (end < 0) return DECLINED;
    for (; i + 4 <= end; i += 4) hash = mixIntoHash(hash, words.getInt32(i, true));
    for (; i < end; i++) hash = mixIntoHash(hash, words.getUint8(i));
    this.#key.start = start;
    this.#key.end = end;
    this.#key.hash = hash;
    return end;
  }

  /** Finds the first unescaped space. The key must have no backslash before `from`. */
  #endOfKey(from: number, limit: number): number {
    const bytes = this.#bytes;
    this.#isEscaped = false;
    for (let i = from; i < limit; i++) {
      const code = bytes[i] as number;
      if (code === asciiCodes.space && bytes[i - 1] !== asciiCodes.backslash) return i;
      if (code === asciiCodes.backslash) {
        // Leave a double backslash to the full parser, because the escaping rules of lines and of
        // series keys disagree on it.
        if (bytes[i + 1] === asciiCodes.backslash) return DECLINED;
        this.#isEscaped = true;
      } else if (code === asciiCodes.newline) return DECLINED;
    }
    return DECLINED;
  }

  /** Parses the fields and returns the position just after them. */
  #readFields(
    batch: WriteBatchBuilder,
    shape: ShardGroupFieldLayout | undefined,
    start: number,
  ): number {
    if (shape === undefined) return DECLINED;
    const bytes = this.#bytes;
    const { order } = shape;
    let at = start;
    for (let fieldIndex = 0; fieldIndex < LINE_FIELDS_MAX; fieldIndex++) {
      let slot = order[fieldIndex];
      if (slot === undefined || !this.#isNamed(slot, at)) {
        slot = this.#findSlot(shape, at);
        if (slot === undefined) return DECLINED;
        order[fieldIndex] = slot;
      }
      at = this.#readValue(batch, slot, at + slot.raw.length + 1);
      if (at < 0) return DECLINED;
      if (at === this.#end || bytes[at] !== COMMA) return at;
      at++;
    }
    return DECLINED;
  }

  #isNamed({ raw, words }: CachedLineField, at: number): boolean {
    const bytes = this.#bytes;
    const { length } = raw;
    if (at + length >= this.#end) return false;
    const body = this.#words;
    const count = length >> 2;
    for (let i = 0; i < count; i++) if (body.getInt32(at + i * 4, true) !== words[i]) return false;
    for (let i = count * 4; i < length; i++) if (bytes[at + i] !== raw[i]) return false;
    return bytes[at + length] === EQUALS;
  }

  #findSlot(shape: ShardGroupFieldLayout, start: number): CachedLineField | undefined {
    const bytes = this.#bytes;
    for (let i = start; i < this.#end; i++) {
      switch (bytes[i]) {
        case EQUALS:
          return shape.find(bytes.toString("latin1", start, i));
        case asciiCodes.space:
        case COMMA:
        case asciiCodes.newline:
        case asciiCodes.quote:
        case asciiCodes.backslash:
          return undefined;
        default:
      }
    }
    return undefined;
  }

  /**
   * Parses a value. It handles only short integers (the common case) itself, so V8 can inline it.
   */
  #readValue(batch: WriteBatchBuilder, slot: CachedLineField, start: number): number {
    if (slot.type !== fieldTypeCodes.integer) return this.#readAnyValue(batch, slot, start);
    const bytes = this.#bytes;
    const end = Math.min(this.#end, start + DIGITS_SMALL);
    let value = 0;
    for (let i = start; i < end; i++) {
      const code = bytes[i] as number;
      if (code === LOWER_I && i > start) {
        batch.addNumber(slot.id, slot.type, value);
        return this.#endOfValue(i + 1);
      }
      if (code < ZERO || code > NINE) break;
      value = value * 10 + code - ZERO;
    }
    return this.#readAnyValue(batch, slot, start);
  }

  #readAnyValue(batch: WriteBatchBuilder, slot: CachedLineField, at: number): number {
    const code = at < this.#end ? (this.#bytes[at] as number) : 0;
    if ((code >= ZERO && code <= NINE) || code === asciiCodes.minus) {
      return this.#readNumber(batch, slot, at);
    }
    return code === asciiCodes.quote
      ? this.#readString(batch, slot, at + 1)
      : this.#readBoolean(batch, slot, at);
  }

  /** Parses digits with an optional decimal point or an integer suffix (i or u). */
  #readNumber(batch: WriteBatchBuilder, slot: CachedLineField, start: number): number {
    const bytes = this.#bytes;
    const end = this.#end;
    const isNegative = bytes[start] === asciiCodes.minus;
    const first = isNegative ? start + 1 : start;
    let value = 0;
    let i = first;
    let code = 0;
    for (; i < end; i++) {
      code = bytes[i] as number;
      if (code < ZERO || code > NINE) break;
      value = value * 10 + (code - ZERO);
    }
    let digits = i - first;
    if (digits === 0) return DECLINED;
    if (i < end && (code === LOWER_I || code === asciiCodes.lowerU)) {
      const { type } = slot;
      const written = code === LOWER_I ? fieldTypeCodes.integer : fieldTypeCodes.unsigned;
      if (type !== written && type !== fieldTypeCodes.float) return DECLINED;
      if (digits > DIGITS_EXACT || (isNegative && code === asciiCodes.lowerU)) return DECLINED;
      batch.addNumber(slot.id, type, isNegative ? 0 - value : value);
      return this.#endOfValue(i + 1);
    }
    if (slot.type !== fieldTypeCodes.float) return DECLINED;
    if (i < end && code === asciiCodes.dot) {
      const dot = i;
      for (i++; i < end; i++) {
        code = bytes[i] as number;
        if (code < ZERO || code > NINE) break;
        value = value * 10 + (code - ZERO);
      }
      const fraction = i - dot - 1;
      digits += fraction;
      if (digits <= DIGITS_EXACT) value /= powersOfTen[fraction] as number;
    }
    if (digits > DIGITS_EXACT) {
      if (i - start > NUMBER_BYTES_MAX) return DECLINED;
      value = Number(bytes.toString("latin1", first, i));
    }
    batch.addNumber(slot.id, fieldTypeCodes.float, isNegative ? -value : value);
    return this.#endOfValue(i);
  }

  #readString(batch: WriteBatchBuilder, slot: CachedLineField, start: number): number {
    if (slot.type !== fieldTypeCodes.string) return DECLINED;
    const bytes = this.#bytes;
    let high = 0;
    for (let i = start; i < this.#end; i++) {
      const code = bytes[i] as number;
      if (code === asciiCodes.backslash) return DECLINED;
      if (code === asciiCodes.quote) {
        batch.addText(slot.id, bytes.toString(high < 0x80 ? "latin1" : "utf8", start, i));
        return this.#endOfValue(i + 1);
      }
      high |= code;
    }
    return DECLINED;
  }

  #readBoolean(batch: WriteBatchBuilder, slot: CachedLineField, start: number): number {
    if (slot.type !== fieldTypeCodes.boolean) return DECLINED;
    const first = this.#bytes[start];
    const isTrue = first === asciiCodes.lowerT || first === asciiCodes.upperT;
    if (!isTrue && first !== asciiCodes.lowerF && first !== asciiCodes.upperF) return DECLINED;
    if (this.#endOfValue(start + 1) < 0) {
      const word = isTrue ? "true" : "false";
      for (let i = 0; i < word.length; i++) {
        if (this.#bytes[start + i] !== word.charCodeAt(i)) return DECLINED;
      }
      batch.addNumber(slot.id, fieldTypeCodes.boolean, isTrue ? 1 : 0);
      return this.#endOfValue(start + word.length);
    }
    batch.addNumber(slot.id, fieldTypeCodes.boolean, isTrue ? 1 : 0);
    return start + 1;
  }

  /** Returns `at` if a value can end at that position, and -1 otherwise. */
  #endOfValue(at: number): number {
    if (at >= this.#end) return at === this.#end ? at : DECLINED;
    const code = this.#bytes[at];
    const ends = code === COMMA || code === asciiCodes.space || code === asciiCodes.newline;
    return ends ? at : DECLINED;
  }

  /** Reads the timestamp after the fields, if any; returns where the line ends. */
  #readTime(source: LineIngestInput, fieldsEnd: number): number {
    if (this.#isSameTime(fieldsEnd)) return fieldsEnd + this.#timeLength - 1;
    const lineEnd = this.#parseTime(source, fieldsEnd);
    this.#timeStart = fieldsEnd;
    this.#timeLength = lineEnd < 0 || lineEnd >= this.#end ? 0 : lineEnd + 1 - fieldsEnd;
    return lineEnd;
  }

  /**
   * Returns whether the timestamp equals the previous line's, as is common with collectors. The
   * comparison starts at the end, where timestamps usually differ.
   */
  #isSameTime(start: number): boolean {
    const length = this.#timeLength;
    if (length < 4 || start + length > this.#end) return false;
    const words = this.#words;
    const last = this.#timeStart;
    for (let i = length - 4; i > 0; i -= 4) {
      if (words.getInt32(start + i, true) !== words.getInt32(last + i, true)) return false;
    }
    return words.getInt32(start, true) === words.getInt32(last, true);
  }

  #parseTime({ defaultTime, precision: unit }: LineIngestInput, fieldsEnd: number): number {
    const bytes = this.#bytes;
    const end = this.#end;
    if (fieldsEnd === end || bytes[fieldsEnd] === asciiCodes.newline) {
      const now = defaultTime(fieldsEnd);
      this.#seconds = now.seconds;
      this.#nanos = now.nanos;
      return fieldsEnd;
    }
    let i = fieldsEnd + 1;
    const first = i;
    while (i < end && (bytes[i] as number) >= ZERO && (bytes[i] as number) <= NINE) i++;
    if (i === first || i - first > TIME_DIGITS_MAX) return DECLINED;
    const lineEnd = bytes[i] === asciiCodes.return ? i + 1 : i;
    if (lineEnd < end && bytes[lineEnd] !== asciiCodes.newline) return DECLINED;
    if (unit.isAuto === true && bytes[first] === ZERO) return DECLINED;
    const precision =
      unit.isAuto === true ? inferTimestampPrecision(i - first, bytes[first] ?? 0) : unit;
    const wholeEnd = Math.max(first, i - precision.digits);
    let whole = 0;
    for (let at = first; at < wholeEnd; at++) {
      whole = whole * 10 + (bytes[at] as number) - ZERO;
    }
    let fraction = 0;
    for (let at = wholeEnd; at < i; at++) {
      fraction = fraction * 10 + (bytes[at] as number) - ZERO;
    }
    this.#seconds = whole * precision.secondsEach;
    this.#nanos = fraction * precision.nanosEach;
    return this.#seconds <= SECONDS_SAFE ? lineEnd : DECLINED;
  }
}
