/**
 * The fast path of remote-write.ts. It copies an ordinary series from the request into lines, without
 * strings or objects: sorted ASCII labels that begin with the name, followed by finite samples. It
 * declines any other series without side effects, so only the general code reports errors.
 */
import { isCronosError } from "../../../../base/errors.ts";
import {
  ProtobufReader,
  WIRE_TYPE_BYTES,
  WIRE_TYPE_FIXED64,
  WIRE_TYPE_VARINT,
} from "../../../../base/protobuf.ts";
import { nameLabel } from "../../../../models/series/catalog/metric-mapping.ts";
import { dataViewOfBytes } from "../../../../models/series/lines/byte-words.ts";
import { LineBytes } from "./line-bytes.ts";

/** The tag of a series' labels, and of a label's name. */
const FIRST_FIELD = (1 << 3) | WIRE_TYPE_BYTES;
/** The tag of a series' samples, and of a label's value. */
const SECOND_FIELD = (2 << 3) | WIRE_TYPE_BYTES;
/** Version 2 sends metadata with each series. It is not stored. */
const METADATA_FIELD = (5 << 3) | WIRE_TYPE_BYTES;
const SAMPLE_VALUE = (1 << 3) | WIRE_TYPE_FIXED64;
const SAMPLE_TIME = (2 << 3) | WIRE_TYPE_VARINT;

/** It is below the limit of a series key, so a key that fits needs no check of its length. */
const PIECE_BYTES = 60_000;
const FREE_BYTES_MIN = 4000;
/** The most that a line has after its key. */
const SAMPLE_BYTES_MAX = 64;
const NEWLINE = 10;
const SPACE = 32;
const HASH = 35;
const COMMA = 44;
const EQUALS = 61;

/** A range of the request's bytes. */
interface Span {
  start: number;
  end: number;
}

export class FastSeriesConverter {
  readonly #request: Buffer;
  readonly #view: DataView;
  readonly #reader: ProtobufReader;
  /** The start and end of each symbol in the request, or undefined in version 1. */
  readonly #symbolBounds: readonly number[] | undefined;
  readonly #name: Span = { start: 0, end: 0 };
  readonly #value: Span = { start: 0, end: 0 };
  readonly #previousName: Span = { start: 0, end: 0 };
  #lines = new LineBytes(PIECE_BYTES);
  #keyStart = 0;

  constructor(request: Buffer, symbolBounds: readonly number[] | undefined) {
    this.#request = request;
    this.#view = dataViewOfBytes(request);
    this.#reader = new ProtobufReader(request);
    this.#symbolBounds = symbolBounds;
  }

  get isFull(): boolean {
    return this.#lines.free < FREE_BYTES_MIN;
  }

  /** Returns the lines since the last call, if there are any. */
  take(): Buffer | undefined {
    const bytes = this.#lines.take();
    if (this.isFull) this.#lines = new LineBytes(PIECE_BYTES);
    return bytes;
  }

  /** Converts the series in this range of the request. Returns false if it declines. */
  convert(start: number, end: number): boolean {
    this.#keyStart = this.#lines.at;
    this.#reader.at = start;
    try {
      const hasKey = this.#symbolBounds ? this.#references(end) : this.#labels(end);
      if (hasKey && this.#lines.at > this.#keyStart && this.#samples(end)) return true;
    } catch (error) {
      if (!isCronosError(error, "INVALID_ARGUMENT")) throw error;
    }
    this.#lines.at = this.#keyStart;
    return false;
  }

  #labels(seriesEnd: number): boolean {
    const reader = this.#reader;
    while (this.#accept(FIRST_FIELD, seriesEnd)) {
      const end = this.#endOfField(seriesEnd);
      const isPair =
        this.#text(FIRST_FIELD, this.#name, end) && this.#text(SECOND_FIELD, this.#value, end);
      if (!isPair || reader.at !== end || !this.#writeLabel()) return false;
    }
    return true;
  }

  #references(seriesEnd: number): boolean {
    const end = this.#accept(FIRST_FIELD, seriesEnd) ? this.#endOfField(seriesEnd) : -1;
    while (this.#reader.at < end) {
      if (!this.#symbol(this.#name) || !this.#symbol(this.#value) || !this.#writeLabel())
        return false;
    }
    return this.#reader.at === end;
  }

  #writeLabel(): boolean {
    const lines = this.#lines;
    const name = this.#name;
    const value = this.#value;
    // Escapes may double the text, and the metric's name is written twice.
    const bytesMax = 4 * (name.end - name.start + value.end - value.start);
    if (value.start === value.end || bytesMax > lines.free) return false;
    const isOrdinary =
      lines.at === this.#keyStart
        ? this.#hasName(nameLabel) && this.#writeMeasurement()
        : this.#followsPreviousName() && !this.#hasName("time");
    if (!isOrdinary) return false;
    this.#previousName.start = name.start;
    this.#previousName.end = name.end;
    lines.byte(COMMA);
    if (!lines.tagText(this.#view, name.start, name.end)) return false;
    lines.byte(EQUALS);
    return lines.tagText(this.#view, value.start, value.end);
  }

  /** Declines a name that needs escapes, because they differ from those of tags. */
  #writeMeasurement(): boolean {
    const { start, end } = this.#value;
    if (this.#request[start] === HASH || !this.#lines.tagText(this.#view, start, end)) return false;
    return this.#lines.at - this.#keyStart === end - start;
  }

  #samples(seriesEnd: number): boolean {
    const lines = this.#lines;
    const reader = this.#reader;
    const keyEnd = lines.at;
    while (this.#accept(SECOND_FIELD, seriesEnd)) {
      if (lines.free < keyEnd - this.#keyStart + SAMPLE_BYTES_MAX) return false;
      if (lines.at > keyEnd) lines.repeat(this.#keyStart, keyEnd);
      if (!this.#writeSample(this.#endOfField(seriesEnd))) return false;
    }
    if (this.#accept(METADATA_FIELD, seriesEnd)) reader.skip(METADATA_FIELD);
    return lines.at > keyEnd && reader.at === seriesEnd;
  }

  #writeSample(end: number): boolean {
    const lines = this.#lines;
    const reader = this.#reader;
    let value = 0;
    if (this.#accept(SAMPLE_VALUE, end - 8)) {
      value = this.#view.getFloat64(reader.at, true);
      reader.at += 8;
    }
    const time = this.#accept(SAMPLE_TIME, end) ? reader.varint() : 0;
    if (reader.at !== end || !Number.isFinite(value)) return false;
    lines.ascii(" value=");
    lines.number(value);
    lines.byte(SPACE);
    lines.number(time);
    lines.byte(NEWLINE);
    return true;
  }

  /** Consumes the tag if it comes next, and before `end`. */
  #accept(tag: number, end: number): boolean {
    const reader = this.#reader;
    if (reader.at >= end || this.#request[reader.at] !== tag) return false;
    reader.at++;
    return true;
  }

  /** Reads a field's length. Returns the field's end, or -1 if that is beyond `limit`. */
  #endOfField(limit: number): number {
    const reader = this.#reader;
    let length = this.#request[reader.at] ?? 0;
    // Most lengths have one byte.
    if (length < 0x80) reader.at++;
    else length = reader.varint();
    const end = reader.at + length;
    return length >= 0 && end <= limit ? end | 0 : -1;
  }

  #text(tag: number, into: Span, limit: number): boolean {
    const end = this.#accept(tag, limit) ? this.#endOfField(limit) : -1;
    if (end < 0) return false;
    into.start = this.#reader.at;
    into.end = this.#reader.at = end;
    return true;
  }

  #symbol(into: Span): boolean {
    const index = 2 * this.#reader.varint();
    into.start = this.#symbolBounds?.[index] ?? -1;
    into.end = this.#symbolBounds?.[index + 1] ?? -1;
    return into.start >= 0;
  }

  #hasName(text: string): boolean {
    const { start, end } = this.#name;
    if (end - start !== text.length) return false;
    for (let i = 0; i < text.length; i++)
      if (this.#request[start + i] !== text.charCodeAt(i)) return false;
    return true;
  }

  /** Ascending names cannot repeat, and cannot be empty. */
  #followsPreviousName(): boolean {
    const bytes = this.#request;
    const { start, end } = this.#name;
    const previous = this.#previousName;
    for (let at = start, other = previous.start; at < end; at++, other++) {
      if (other === previous.end) return true;
      const difference = (bytes[at] as number) - (bytes[other] as number);
      if (difference !== 0) return difference > 0;
    }
    return false;
  }
}
