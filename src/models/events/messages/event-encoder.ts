/**
 * Writes events given as objects as cronos_db.Event messages, one after the other in one growing
 * buffer. Short ASCII text, the usual case, is written byte by byte: a call into Buffer.write costs
 * more than a dozen characters.
 */
import { isBytes } from "../../../base/any-realm.ts";
import { CronosError } from "../../../base/errors.ts";
import { numberText } from "../../../base/number-text.ts";
import { checkWellFormed } from "../../../base/well-formed.ts";
import { PRIORITY_MAX } from "./event-error.ts";
import { checkNames } from "./event-names.ts";

/** An event as a caller gives it; see engine/events/events-api.ts for the meaning of the fields. */
export interface EventFields {
  readonly topic: string;
  readonly id: string;
  readonly at: number;
  /** A number is its decimal text, here and in `meta`. */
  readonly payload: Uint8Array | string | number | bigint;
  readonly meta?: Readonly<Record<string, string | number | bigint>>;
  readonly priority?: number;
  readonly in?: undefined;
}

/** The same, due so many ms from now; without `in`, now. */
export interface DelayedFields extends Omit<EventFields, "at" | "in"> {
  readonly in?: number | undefined;
  readonly at?: undefined;
}

const START_BYTES = 64 * 1024;
/** A buffer that grew beyond this is released before the next batch. */
const KEPT_BYTES_MAX = 8 * 1024 * 1024;
/** Longer text goes through Buffer.write. */
const SHORT_TEXT_MAX = 64;
/** Characters of a wrong value in an error. */
const SHOWN_MAX = 200;
/** About 35 years. */
const DELAY_MS_MAX = 2 ** 40;

export class EventEncoder {
  bytes = Buffer.alloc(START_BYTES);
  length = 0;

  /** Forgets everything written; returns the buffer. */
  reset(): Buffer {
    if (this.bytes.length > KEPT_BYTES_MAX) this.bytes = Buffer.alloc(START_BYTES);
    this.length = 0;
    return this.bytes;
  }

  /** Appends one event. INVALID_ARGUMENT names a field of a wrong type. */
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
    else this.#text(0x1a, numberText(payload), "payload");
    if (event.topic !== "") this.#text(0x22, event.topic, "topic");
    if (event.meta !== undefined) {
      if (typeof event.meta !== "object" || event.meta === null || Array.isArray(event.meta)) {
        refuse("meta", "an object of strings", event.meta);
      }
      for (const key of Object.keys(event.meta)) {
        const value = event.meta[key];
        this.#meta(key, isNumber(value) ? numberText(value) : value);
      }
    }
    if (event.priority !== undefined && event.priority !== 0) {
      this.#reserve(16);
      this.bytes[this.length++] = 0x58;
      this.#integer(event.priority);
    }
  }

  /** Appends fields that are encoded already to the last event. */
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
    // An entry that may need a two-byte length is measured first.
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

  /** Field tag, length and UTF-8 bytes; `field` is what an error calls it. */
  #text(tag: number, text: string, field: string): void {
    this.#reserve(text.length * 3 + 6);
    this.bytes[this.length++] = tag;
    if (text.length > SHORT_TEXT_MAX || !this.#shortAscii(text)) {
      checkWellFormed(`Event ${field}`, text);
      this.#unsigned(Buffer.byteLength(text));
      this.length += this.bytes.write(text, this.length, "utf8");
    }
  }

  /** Length and bytes of ASCII text of at most SHORT_TEXT_MAX characters; false for other text. */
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
    // Negative numbers are rejected later, in one place for all callers; here they only need a
    // form.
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
    const grown = Buffer.allocUnsafe(Math.max(needed, this.bytes.length * 2));
    this.bytes.copy(grown, 0, 0, this.length);
    this.bytes = grown;
  }
}

/** The event with a time, if it was given with a delay or with neither; `now` is Unix ms. */
export function timedEvent(event: EventFields | DelayedFields, now: number): EventFields {
  // JavaScript callers may pass anything: add() reports what is no event.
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

/** Bytes of a text field with its tag and length. */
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
  checkNames(event);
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
