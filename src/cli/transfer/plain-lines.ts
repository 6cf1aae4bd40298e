/**
 * Normalizes files saved by editors or PowerShell to UTF-8 with line feeds and no byte-order mark.
 * Unlike source-text.ts, it does not decode input that is already UTF-8.
 */
import { TextDecoder } from "node:util";
import { detectUtf16 } from "../../base/plain-text.ts";

const mark = Buffer.from("\ufeff");
const lineFeed = 0x0a;
const carriageReturn = 0x0d;

export async function* normalizeToUtf8Lines(
  parts: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, void, undefined> {
  let decoder: TextDecoder | undefined;
  let endsWithReturns: boolean | undefined;
  let isFirst = true;
  for await (let part of parts) {
    if (isFirst) {
      const wide = detectUtf16(part.subarray(0, part.length - (part.length % 2)));
      if (wide !== undefined) decoder = new TextDecoder(wide);
      else if (mark.equals(part.subarray(0, mark.length))) part = part.subarray(mark.length);
      isFirst = false;
    }
    if (decoder !== undefined) part = Buffer.from(decoder.decode(part, { stream: true }));
    // Treat CR as the line ending only if no LF was seen, because a string value may contain a CR.
    if (part.includes(lineFeed)) endsWithReturns ??= false;
    else if (part.subarray(0, -1).includes(carriageReturn)) endsWithReturns ??= true;
    if (endsWithReturns !== true) yield part;
    else yield Buffer.from(part.map((byte) => (byte === carriageReturn ? lineFeed : byte)));
  }
}
