/**
 * Encodes event objects as cronos_db.Event messages, one after another in a growing buffer. Short
 * ASCII text, the usual case, is written byte by byte, because a call of Buffer.write costs more
 * than copying a dozen characters.
 */
import { isBytes } from "../../../base/any-realm.ts";
import { CronosError } from "../../../base/errors.ts";
import { isRecordOrEmpty } from "../../../base/is-record.ts";
import { formatPlainDecimal } from "../../../base/number-text.ts";
import { checkWellFormedUnicode } from "../../../base/well-formed.ts";
import { PRIORITY_MAX } from "./event-error.ts";
import { checkEventFieldNames } from "./event-names.ts";

/** An event as a caller gives it; see engine/events/events-api.ts for the meaning of the fields. */
export interface EventFields {
  readonly topic: string;
  readonly id: string;
  readonly at: number;
  /** The event's data. A number is stored as its decimal text, both here and in `meta`. */
  readonly payload: Uint8Array | string | number | bigint;
  readonly meta?: Readonly<Record<string, string | number | bigint>>;
  readonly priority?: number;
  readonly in?: undefined;
}

/** An event that is due after a delay of `in` ms, or immediately if `in` is omitted. */
export interface DelayedEventFields extends Omit<EventFields, "at" | "in"> {
  readonly in?: number | undefined;
  readonly at?: undefined;
}

const START_BYTES = 64 * 1024;
/** A buffer that grew beyond this is released before the next batch. */
const KEPT_BYTES_MAX = 8 * 1024 * 1024;
/** The longest text that is copied byte by byte instead of with Buffer.write. */
const SHORT_TEXT_MAX = 64;
/** The maximum number of characters of an invalid value that an error message shows. */
const SHOWN_MAX = 200;
/** The longest delay: about 35 years. */
const DELAY_MS_MAX = 2 ** 40;

export class EventEncoder {
  bytes = Buffer.alloc(0);
  length = 0;

  /** Discards the encoded events and returns the buffer. */
  reset(): Buffer {
    if (this.bytes.length > KEPT_BYTES_MAX) this.bytes = Buffer.alloc(START_BYTES);
    this.length = 0;
    return this.bytes;
  }

  /** Appends one event. Throws INVALID_ARGUMENT if a field has the wrong type. */
  add(event: EventFields): void {
    checkTypes(event);
    if (event.id !== "") this.#text(0x0a, event.id, "id");
    this.#reserve(16);
    if (event.at !== 0) {
      this.bytes[this.length++] = 0x10;
      this.#integer(event.at);
    }
    const { payload } = event;
    if (typeof payload === "string") this.#text(0x1a, payload, "payload");
    else if (typeof payload === "object") this.#payload(payload);
    else this.#text(0x1a, formatPlainDecimal(payload), "payload");
    if (event.topic !== "") this.#text(0x22, event.topic, "topic");
    if (event.meta !== undefined) {
      if (
        typeof event.meta !== "object" ||
        event.meta === null ||
        Array.isArray(event.meta) ||
        !isRecordOrEmpty(event.meta)
      ) {
        refuse("meta", "an object of strings", event.meta);
      }
      for (const key of Object.keys(event.meta)) {
        const value = event.meta[key];
        this.#meta(key, isNumber(value) ? formatPlainDecimal(value) : value);
      }
    }
    if (event.priority !== undefined && event.priority !== 0) {
      this.#reserve(16);
      this.bytes[this.length++] = 0x58;
      this.#integer(event.priority);
    }
  }

  /** Appends already encoded fields to the last event. */
  addFields(fields: Uint8Array): void {
    this.#reserve(fields.length);
    this.bytes.set(fields, this.length);
    this.length += fields.length;
  }

  #payload(payload: Uint8Array): void {
    this.#reserve(payload.length + 6);
    this.bytes[this.length++] = 0x1a;
    this.#unsigned(payload.length);
    this.bytes.set(payload, this.length);
    this.length += payload.length;
  }

  #meta(key: string, value: unknown): void {
    if (typeof value !== "string") refuse(`meta.${key}`, "a string or a finite number", value);
    // Measure the meta entry in advance only if its length prefix may need more than one byte.
    const worst = (key.length + value.length) * 3 + 4;
    const inner = worst < 0x80 ? -1 : textSize(key) + textSize(value);
    this.#reserve(worst + 12);
    this.bytes[this.length++] = 0x2a;
    if (inner >= 0) this.#unsigned(inner);
    const lengthAt = inner >= 0 ? -1 : this.length++;
    this.#text(0x0a, key, "meta");
    this.#text(0x12, value, "meta");
    if (lengthAt >= 0) this.bytes[lengthAt] = this.length - lengthAt - 1;
  }

  /** Writes a text field: its tag, length and UTF-8 bytes. `field` is the name used in errors. */
  #text(tag: number, text: string, field: string): void {
    this.#reserve(text.length * 3 + 6);
    this.bytes[this.length++] = tag;
    if (text.length > SHORT_TEXT_MAX || !this.#shortAscii(text)) {
      checkWellFormedUnicode(`Event ${field}`, text);
      this.#unsigned(Buffer.byteLength(text));
      this.length += this.bytes.write(text, this.length, "utf8");
    }
  }

  /** Writes the length and bytes of a short text. Returns false if the text is not ASCII. */
  #shortAscii(text: string): boolean {
    const bytes = this.bytes;
    const start = this.length + 1;
    for (let i = 0; i < text.length; i++) {
      const code = text.charCodeAt(i);
      if (code >= 0x80) return false;
      bytes[start + i] = code;
    }
    bytes[this.length] = text.length;
    this.length = start + text.length;
    return true;
  }

  #unsigned(value: number): void {
    let rest = value;
    while (rest >= 0x80) {
      this.bytes[this.length++] = (rest % 0x80) | 0x80;
      rest = Math.floor(rest / 0x80);
    }
    this.bytes[this.length++] = rest;
  }

  #integer(value: number): void {
    if (value > 0) {
      this.#unsigned(value);
      return;
    }
    // Encode a negative number as a 64-bit two's complement varint. Values out of range are not
    // rejected here, because EventList validates the encoded event.
    let rest = BigInt.asUintN(64, BigInt(value));
    while (rest >= 0x80n) {
      this.bytes[this.length++] = Number(rest & 0x7fn) | 0x80;
      rest >>= 7n;
    }
    this.bytes[this.length++] = Number(rest);
  }

  #reserve(more: number): void {
    const needed = this.length + more;
    if (needed <= this.bytes.length) return;
    const grown = Buffer.allocUnsafe(Math.max(needed, this.bytes.length * 2, START_BYTES));
    this.bytes.copy(grown, 0, 0, this.length);
    this.bytes = grown;
  }
}

/**
 * Returns the event with an absolute `at`, computed from its delay and `now` (Unix ms) if needed.
 */
export function withAbsoluteDueTime(
  event: EventFields | DelayedEventFields,
  now: number,
): EventFields {
  // Pass non-objects from JavaScript callers through unchanged, because EventEncoder.add() reports
  // them.
  if (typeof event !== "object" || event === null) return event;
  if (event.in === undefined && event.at !== undefined) return event;
  const { in: delayMs = 0, at, ...rest } = event;
  if (at !== undefined) {
    const message = 'Event has both "at" and "in": pass either a time or a delay';
    const details = { field: "in", value: shownValue(delayMs), expected: 'either "at" or "in"' };
    throw new CronosError("INVALID_ARGUMENT", message, { details });
  }
  if (!Number.isInteger(delayMs) || delayMs < 0 || delayMs > DELAY_MS_MAX) {
    refuse("in", `a whole number of ms from 0 to ${DELAY_MS_MAX}`, delayMs);
  }
  return { ...rest, at: now + delayMs };
}

/** Returns the encoded size of a text field, including its tag and length. */
function textSize(text: string): number {
  const bytes = Buffer.byteLength(text);
  let size = 2 + bytes;
  for (let rest = bytes; rest >= 0x80; rest = Math.floor(rest / 0x80)) size++;
  return size;
}

function checkTypes(event: EventFields): void {
  if (typeof event !== "object" || event === null) {
    throw new CronosError("INVALID_ARGUMENT", `Event must be an object: got ${String(event)}`);
  }
  checkEventFieldNames(event);
  const { id, topic, at, payload, priority } = event;
  if (typeof id !== "string") refuse("id", "a string", id);
  if (typeof topic !== "string") refuse("topic", "a string", topic);
  if (typeof at !== "number" || !Number.isInteger(at) || Math.abs(at) > 2 ** 63 - 1025) {
    refuse("at", "an integer of Unix milliseconds", at);
  }
  if (priority !== undefined && (!Number.isInteger(priority) || Math.abs(priority) > 1e9)) {
    refuse("priority", `an integer from -${PRIORITY_MAX} to ${PRIORITY_MAX}`, priority);
  }
  if (typeof payload !== "string" && !isBytes(payload) && !isNumber(payload)) {
    refuse("payload", "a string, a Uint8Array or a finite number", payload);
  }
}

function isNumber(value: unknown): value is number | bigint {
  return typeof value === "bigint" || Number.isFinite(value);
}

function refuse(field: string, expected: string, value: unknown): never {
  const shown = shownValue(value);
  throw new CronosError("INVALID_ARGUMENT", `Event ${field} must be ${expected}: got ${shown}`, {
    details: { field, value: shown, expected },
  });
}

function shownValue(value: unknown): string {
  const isObject = typeof value === "object" && value !== null;
  return isObject ? "object" : String(value).slice(0, SHOWN_MAX);
}
