/**
 * Decodes a file in the encodings that editors and spreadsheets commonly use:
 *
 *   UTF-8, UTF-16     with or without a byte-order mark
 *   Windows-1252      if the first non-ASCII bytes are not UTF-8 and the result is plausible
 *
 * A file that starts as UTF-8 but later has invalid bytes is rejected with their position.
 */
import { isUtf8 } from "node:buffer";
import { TextDecoder } from "node:util";
import { CronosError } from "../../base/errors.ts";
import { describeUtf8Error, detectUtf16 } from "../../base/plain-text.ts";
import { formatCellForMessage } from "./conversions.ts";
import { checkPlausibleWindows1252 } from "./legacy-encoding.ts";

const lineFeed = 0x0a;

/** Decodes a chunk. Calling it without bytes flushes the decoder at the end of the input. */
type Decode = (bytes?: Buffer) => string;

/**
 * Yields the input as decoded text. `onEncoding` receives a description of the encoding, unless it
 * is the default UTF-8.
 */
export async function* decodeSourceText(
  parts: AsyncIterable<Buffer>,
  encoding?: string,
  onEncoding: (text: string) => void = () => {},
): AsyncGenerator<string, void, undefined> {
  let decode: Decode | undefined;
  let isAscii = true;
  let isFirst = true;
  let line = 1;
  let held: Buffer = Buffer.alloc(0);
  /** The beginning of the last line, for messages. */
  let begun: Buffer = Buffer.alloc(0);
  for await (const part of parts) {
    if (isFirst) decode = declaredDecoder(part, encoding, onEncoding);
    isFirst = false;
    if (decode !== undefined) {
      yield decode(part);
      continue;
    }
    const bytes = held.length === 0 ? part : Buffer.concat([held, part]);
    const end = wholeEnd(bytes);
    const whole = bytes.subarray(0, end);
    if (isUtf8(whole)) {
      held = bytes.subarray(end);
      const text = whole.toString("utf8");
      isAscii &&= text.length === whole.length;
      yield line === 1 && text.startsWith("\ufeff") ? text.slice(1) : text;
      line += countLines(whole);
      begun = lastLine(begun, whole);
      continue;
    }
    if (!isAscii || hasMoreUtf8(whole)) throw notText(Buffer.concat([begun, whole]), line);
    decode = westernDecoder(onEncoding);
    held = Buffer.alloc(0);
    yield decode(bytes);
  }
  if (held.length === 0) yield decode?.() ?? "";
  else if (isAscii) yield westernDecoder(onEncoding)(held);
  else throw notText(Buffer.concat([begun, held]), line);
}

/**
 * Returns a decoder if a byte-order mark, --encoding or UTF-16's zero bytes determine the encoding.
 */
function declaredDecoder(
  first: Buffer,
  encoding: string | undefined,
  onEncoding: (text: string) => void,
): Decode | undefined {
  const start = first.toString("hex", 0, 4);
  if (/^(?:fffe0000|0000feff|504b0304|d0cf11e0)/.test(start)) {
    const text = "The input is a workbook, an archive or UTF-32: save it as text in UTF-8";
    throw new CronosError("INVALID_ARGUMENT", text);
  }
  const wide = detectUtf16(evenPart(first));
  const isMarked = /^(?:fffe|feff)/.test(start);
  const given = encoding !== undefined && start.startsWith("efbbbf") ? "utf-8" : encoding;
  const name = isMarked ? wide : (given ?? wide);
  if (name === undefined) return undefined;
  const decoder = decoderOf(name);
  const guess = isMarked || given !== undefined ? "" : " (guessed; --encoding sets another)";
  onEncoding(decoder.encoding + guess);
  return (bytes) => {
    try {
      return decoder.decode(bytes, { stream: bytes !== undefined });
    } catch (cause) {
      const text = `The input is not valid ${decoder.encoding}: set the right --encoding`;
      throw new CronosError("INVALID_ARGUMENT", text, { cause });
    }
  };
}

function westernDecoder(onEncoding: (text: string) => void): Decode {
  const decoder = new TextDecoder("windows-1252");
  let example: string | undefined;
  return (bytes = Buffer.alloc(0)) => {
    // Pass `stream`, without which some versions of Node decode Windows-1252 as Latin-1.
    const text = decoder.decode(bytes, { stream: true });
    const word = checkPlausibleWindows1252(text, bytes);
    if (example === undefined && word !== undefined) {
      example = formatCellForMessage(word);
      onEncoding(`windows-1252 (guessed; if ${example} is wrong, set --encoding)`);
    }
    return text;
  };
}

function decoderOf(encoding: string): TextDecoder {
  try {
    return new TextDecoder(encoding, { fatal: true });
  } catch {
    const expected = "a name such as utf-8, windows-1250 or shift_jis";
    const text = `Invalid --encoding ${encoding}: expected ${expected}`;
    throw new CronosError("INVALID_ARGUMENT", text);
  }
}

/** Truncates a chunk to an even length, because it may end in the middle of a UTF-16 code unit. */
function evenPart(part: Buffer): Buffer {
  return part.subarray(0, part.length - (part.length % 2));
}

/** Returns the offset after the last complete UTF-8 character. */
function wholeEnd(bytes: Buffer): number {
  for (let back = 1; back <= Math.min(3, bytes.length); back++) {
    const byte = bytes[bytes.length - back] ?? 0;
    if (byte < 0x80) return bytes.length;
    if (byte < 0xc0) continue;
    const size = byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2;
    return size > back ? bytes.length - back : bytes.length;
  }
  return bytes.length;
}

/**
 * Returns true if valid multi-byte characters outnumber invalid ones, which indicates damaged
 * UTF-8.
 */
function hasMoreUtf8(bytes: Buffer): boolean {
  const text = bytes.toString("utf8");
  const wrong = text.match(/\ufffd/g)?.length ?? 0;
  const right = text.match(/[^\p{ASCII}\ufffd]/gu)?.length ?? 0;
  return right > wrong;
}

/** The number of bytes of a line that are kept to compute the column in an error message. */
const BEGUN_BYTES_MAX = 64 * 1024;

function lastLine(begun: Buffer, part: Buffer): Buffer {
  const end = part.lastIndexOf(lineFeed);
  if (end >= 0) return part.subarray(end + 1);
  return begun.length > BEGUN_BYTES_MAX ? begun : Buffer.concat([begun, part]);
}

function countLines(bytes: Buffer): number {
  let count = 0;
  for (let at = bytes.indexOf(lineFeed); at >= 0; at = bytes.indexOf(lineFeed, at + 1)) count++;
  return count;
}

function notText(bytes: Buffer, line: number): CronosError {
  const reason = describeUtf8Error(bytes, line) ?? "it ends within a character";
  return new CronosError("INVALID_ARGUMENT", `Text must be UTF-8, or say --encoding: ${reason}`);
}
