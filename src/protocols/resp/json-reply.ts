/**
 * Converts a RESP3 reply to JSON. Valid UTF-8 becomes a string, and other bytes become {"base64":
 * …}. Integers that JSON would round become strings. An error inside a list becomes {"error": …}.
 */
import { isUtf8 } from "node:buffer";
import { assert } from "../../base/assert.ts";
import { finishSteps, StepMeter } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";

export type JsonReply =
  | string
  | number
  | boolean
  | null
  | readonly JsonReply[]
  | { readonly [name: string]: JsonReply };

/** Converts one complete reply, as written by ReplyWriter. */
export function respReplyToJson(bytes: Buffer): JsonReply {
  return JSON.parse(finishSteps(respReplyToJsonText(bytes))) as JsonReply;
}

/** Returns the text, because serializing a large value could not pause. */
export function respReplyToJsonText(bytes: Buffer): Steps<string> {
  return new ReplyConverter(bytes).next();
}

class ReplyConverter {
  readonly #bytes: Buffer;
  readonly #meter = new StepMeter();
  #at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  *next(): Steps<string> {
    const bytes = this.#bytes;
    const type = String.fromCharCode(bytes[this.#at] ?? 0);
    const end = bytes.indexOf("\r\n", this.#at);
    assert(end > this.#at, "Reply must be whole");
    const line = bytes.toString("utf8", this.#at + 1, end);
    this.#at = end + 2;
    if (!"$=*~>%".includes(type)) return JSON.stringify(scalarOf(type, line));
    const count = Number(line);
    if (count < 0) return "null";
    if (type === "%") return yield* this.#map(count);
    if (type !== "$" && type !== "=") {
      const items = yield* this.#items(count);
      return `[${yield* this.#join(count, (k) => items[k] as string)}]`;
    }
    this.#at += count + 2;
    // A verbatim text begins with its format, such as "txt:".
    return JSON.stringify(textOf(bytes.subarray(end + 2 + (type === "=" ? 4 : 0), this.#at - 2)));
  }

  *#items(count: number): Steps<string[]> {
    const items: string[] = [];
    while (items.length < count) {
      const item = yield* this.next();
      items.push(item);
      if (this.#meter.add(item.length)) yield;
    }
    return items;
  }

  /** A map becomes an object, or a list of pairs if a key is neither a string nor a number. */
  *#map(count: number): Steps<string> {
    const items = yield* this.#items(2 * count);
    let isPlain = true;
    const fields = yield* this.#join(count, (k) => {
      const name = items[2 * k] as string;
      isPlain &&= /^["\d-]/.test(name);
      return `${name.startsWith('"') ? name : `"${name}"`}:${items[2 * k + 1]}`;
    });
    if (isPlain) return `{${fields}}`;
    return `[${yield* this.#join(count, (k) => `[${items[2 * k]},${items[2 * k + 1]}]`)}]`;
  }

  *#join(count: number, textAt: (k: number) => string): Steps<string> {
    const parts: string[] = [];
    const texts: string[] = [];
    for (let k = 0; k < count; k++) {
      const text = textAt(k);
      texts.push(text);
      if (!this.#meter.add(text.length)) continue;
      parts.push(texts.splice(0).join(","));
      yield;
    }
    return parts.concat(texts).join(",");
  }
}

function scalarOf(type: string, line: string): JsonReply {
  if (type === "-") return { error: line };
  if (type === "_") return null;
  if (type === "#") return line === "t";
  const number = Number(line);
  if (type === ",") return Number.isFinite(number) ? number : line;
  return type === ":" && Number.isSafeInteger(number) ? number : line;
}

function textOf(bytes: Buffer): JsonReply {
  return isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString("base64") };
}
