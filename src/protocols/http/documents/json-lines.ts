/** Splits a streamed request body into lines. */
import type { Readable } from "node:stream";
import { CronosError, isCronosError } from "../../../base/errors.ts";

/**
 * The maximum size of a line. A document has at most 16 MB in BSON, and may take twice that as
 * text.
 */
export const LINE_BYTES_MAX = 32 * 1024 * 1024;
const lineFeed = 0x0a;

/**
 * Yields each line without its line feed. Throws TOO_LARGE if a line exceeds `LINE_BYTES_MAX`, and
 * INVALID_ARGUMENT if the body is cut off.
 */
export async function* readLines(body: Readable): AsyncGenerator<Buffer> {
  /** The chunks received so far of the current, incomplete line. */
  let begun: Buffer[] = [];
  let bytes = 0;
  try {
    // chunksOf() keeps the stream open if the loop ends early, so that the client still receives
    // the error.
    for await (const chunk of chunksOf(body)) {
      let from = 0;
      for (let end = chunk.indexOf(lineFeed); end >= 0; end = chunk.indexOf(lineFeed, from)) {
        const rest = chunk.subarray(from, end);
        yield begun.length === 0 ? rest : Buffer.concat([...begun, rest]);
        begun = [];
        bytes = 0;
        from = end + 1;
      }
      if (from < chunk.length) begun.push(chunk.subarray(from));
      bytes += chunk.length - from;
      if (bytes <= LINE_BYTES_MAX) continue;
      throw new CronosError("TOO_LARGE", `A line is larger than ${LINE_BYTES_MAX} bytes`);
    }
  } catch (cause) {
    if (isCronosError(cause)) throw cause;
    throw new CronosError("INVALID_ARGUMENT", "Body ended before it was complete", { cause });
  }
  if (begun.length > 0) yield Buffer.concat(begun);
}

function chunksOf(body: Readable): AsyncIterable<Buffer> {
  return body.iterator({ destroyOnReturn: false });
}
