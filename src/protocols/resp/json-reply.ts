/**
 * Converts a RESP3 reply to JSON. Valid UTF-8 becomes a string, and other bytes become {"base64":
 * …}. Integers that JSON would round become strings. An error inside a list becomes {"error": …}.
 */
import { isUtf8 } from "node:buffer";
import { assert } from "../../base/assert.ts";

export type JsonReply =
  | string
  | number
  | boolean
  | null
  | readonly JsonReply[]
  | { readonly [name: string]: JsonReply };

/** Converts one complete reply, as written by ReplyWriter. */
export function respReplyToJson(bytes: Buffer): JsonReply {
  let at = 0;
  const next = (): JsonReply => {
    const type = String.fromCharCode(bytes[at] ?? 0);
    const end = bytes.indexOf("\r\n", at);
    assert(end > at, "Reply must be whole");
    const line = bytes.toString("utf8", at + 1, end);
    at = end + 2;
    const count = Number(line);
    switch (type) {
      case "$":
      case "=": {
        if (count < 0) return null;
        at += count + 2;
        // A verbatim text begins with its format, such as "txt:".
        return textOf(bytes.subarray(end + 2 + (type === "=" ? 4 : 0), at - 2));
      }
      case "*":
      case "~":
      case ">":
        return count < 0 ? null : Array.from({ length: count }, next);
      case "%":
        return objectOf(Array.from({ length: count }, () => [next(), next()] as const));
      default:
        return scalarOf(type, line);
    }
  };
  return next();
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

/** Converts a map to an object, or to a list of pairs if a key is neither a string nor a number. */
function objectOf(pairs: readonly (readonly [JsonReply, JsonReply])[]): JsonReply {
  const isPlain = pairs.every(([name]) => typeof name === "string" || typeof name === "number");
  return isPlain ? Object.fromEntries(pairs) : pairs;
}
