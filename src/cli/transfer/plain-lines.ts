/**
 * Lines as UTF-8 without a byte-order mark, ended by line feeds, however an editor or PowerShell
 * has saved them. Unlike source-text.ts it does not decode what is so already.
 */
import { TextDecoder } from "node:util";
import { utf16Of } from "../../base/plain-text.ts";

const mark = Buffer.from("\ufeff");
const lineFeed = 0x0a;
const carriageReturn = 0x0d;

export async function* plainLines(
  parts: AsyncIterable<Buffer>,
): AsyncGenerator<Buffer, void, undefined> {
  let decoder: TextDecoder | undefined;
  let endsWithReturns: boolean | undefined;
  let isFirst = true;
  for await (let part of parts) {
    if (isFirst) {
      const wide = utf16Of(part.subarray(0, part.length - (part.length % 2)));
      if (wide !== undefined) decoder = new TextDecoder(wide);
      else if (mark.equals(part.subarray(0, mark.length))) part = part.subarray(mark.length);
      isFirst = false;
    }
    if (decoder !== undefined) part = Buffer.from(decoder.decode(part, { stream: true }));
    // A text may have a carriage return in a file whose lines end otherwise.
    if (part.includes(lineFeed)) endsWithReturns ??= false;
    else if (part.subarray(0, -1).includes(carriageReturn)) endsWithReturns ??= true;
    if (endsWithReturns !== true) yield part;
    else yield Buffer.from(part.map((byte) => (byte === carriageReturn ? lineFeed : byte)));
  }
}
