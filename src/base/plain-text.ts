/**
 * Decodes user-supplied text in the encodings that editors, spreadsheets and shells produce:
 *
 *   byte-order mark      removed
 *   UTF-16, both orders  decoded, with or without a byte-order mark
 *   anything else        must be UTF-8, because legacy code pages cannot be detected
 *
 * Line endings are left to the caller: they are white space in JSON, but data in a payload.
 */
import { isUtf8 } from "node:buffer";
import { CronosError } from "./errors.ts";
import { finishSteps } from "./steps.ts";
import type { Steps } from "./steps.ts";

/** How many bytes are examined to recognize UTF-16 without a byte-order mark. */
const SAMPLE_BYTES = 256;
/**
 * UTF-16 without a byte-order mark is recognized only if it has one ASCII character per this many
 * bytes.
 */
const BYTES_PER_ASCII = 16;
/**
 * The detected byte order must yield this many times more ASCII characters than the opposite order.
 */
const BYTE_ORDER_MAJORITY = 2;
const STEP_CHARACTERS = 128 * 1024;

/** The Windows-1252 characters for 0x80 to 0x9F. Higher bytes are the same as in Latin-1. */
const windows1252 = "€ ‚ƒ„…†‡ˆ‰Š‹Œ Ž  ‘’“”•–—˜™š›œ žŸ";

/**
 * Converts text to UTF-8 without a byte-order mark. Unrecognized encodings are returned unchanged.
 */
export function normalizeToUtf8(bytes: Uint8Array): Buffer {
  const given = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (given[0] === 0xef && given[1] === 0xbb && given[2] === 0xbf) return given.subarray(3);
  const encoding = detectUtf16(given);
  if (encoding === undefined) return given;
  try {
    return Buffer.from(new TextDecoder(encoding, { fatal: true }).decode(given));
  } catch (cause) {
    const text = "Text starts as UTF-16 but is truncated or has a lone surrogate: save it as UTF-8";
    throw new CronosError("INVALID_ARGUMENT", text, { cause });
  }
}

/**
 * Decodes UTF-8 or UTF-16. Throws INVALID_ARGUMENT with the label `what` and the position of the
 * bad byte.
 */
export function decodeUserText(bytes: Uint8Array, what: string): string {
  const plain = normalizeToUtf8(bytes);
  const fault = describeUtf8Error(plain);
  if (fault === undefined) return plain.toString("utf8");
  throw new CronosError("INVALID_ARGUMENT", `${what} must be UTF-8: ${fault}`);
}

/**
 * Describes the first UTF-8 error and its likely cause, or returns undefined if the bytes are
 * valid. `line` is the number of the first line.
 */
export function describeUtf8Error(bytes: Buffer, line = 1): string | undefined {
  if (isUtf8(bytes)) return undefined;
  if (bytes[0] === 0x1f && bytes[1] === 0x8b) return "it is compressed with gzip";
  const text = bytes.toString("utf8");
  let at = text.indexOf("\ufffd");
  // Skip U+FFFD characters that are really in the input and do not mark a decoding error.
  while (isReplacement(bytes, Buffer.byteLength(text.slice(0, at)))) {
    at = text.indexOf("\ufffd", at + 1);
  }
  const byte = bytes[Buffer.byteLength(text.slice(0, at))] ?? 0;
  const shown = windows1252[byte - 0x80] ?? String.fromCharCode(byte);
  const code = byte.toString(16).toUpperCase();
  const location = formatLineAndColumn(text, at, line);
  return `${location} has the byte ${code}, "${shown}" in Windows-1252; save it as UTF-8`;
}

/** Formats an offset in `text` as "line 3, column 7". Both numbers start at 1. */
export function formatLineAndColumn(text: string, at: number, line = 1): string {
  return finishSteps(formatLineAndColumnInSteps(text, at, line));
}

export function* formatLineAndColumnInSteps(text: string, at: number, first = 1): Steps<string> {
  const end = Math.min(at, text.length);
  let line = first;
  let column = 1;
  let previous = 0;
  for (let each = 0; each < end; each++) {
    const code = text.charCodeAt(each);
    const endsPair = (code & 0xfc00) === 0xdc00 && (previous & 0xfc00) === 0xd800;
    if (code === 0x0d || (code === 0x0a && previous !== 0x0d)) line++;
    if (code === 0x0d || code === 0x0a) column = 1;
    else if (!endsPair) column++;
    previous = code;
    if ((each + 1) % STEP_CHARACTERS === 0) yield;
  }
  return `line ${line}, column ${column}`;
}

function isReplacement(bytes: Buffer, at: number): boolean {
  return bytes[at] === 0xef && bytes[at + 1] === 0xbf && bytes[at + 2] === 0xbd;
}

/** Detects UTF-16 from its byte-order mark or, if the length is even, from its zero bytes. */
export function detectUtf16(bytes: Buffer): "utf-16le" | "utf-16be" | undefined {
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return "utf-16le";
  if (first === 0xfe && second === 0xff) return "utf-16be";
  // UTF-8 text has no zero bytes, while every ASCII character in UTF-16 has one. Only ASCII
  // characters indicate the byte order, because in U+1F600 and U+0300 the zero is the low byte.
  const sample = bytes.subarray(0, SAMPLE_BYTES);
  if (bytes.length % 2 !== 0 || !sample.includes(0)) return undefined;
  let little = 0;
  let big = 0;
  for (let at = 0; at < sample.length; at += 2) {
    if (isAsciiText(sample.readUInt16LE(at))) little++;
    if (isAsciiText(sample.readUInt16BE(at))) big++;
  }
  const more = Math.max(little, big);
  if (more * BYTES_PER_ASCII < sample.length) return undefined;
  if (Math.min(little, big) * BYTE_ORDER_MAJORITY > more) return undefined;
  return big > little ? "utf-16be" : "utf-16le";
}

/** Returns whether `code` is a printable ASCII character, a tab or a line ending. */
function isAsciiText(code: number): boolean {
  return (code >= 0x20 && code < 0x7f) || code === 0x09 || code === 0x0a || code === 0x0d;
}
