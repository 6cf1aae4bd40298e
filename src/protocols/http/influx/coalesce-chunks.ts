/**
 * Joins the small chunks of a response body, because each chunk costs a socket write or a call to
 * the compressor.
 */

/** The minimum number of characters in each chunk except the last. */
const PIECE_CHARACTERS = 32 * 1024;

export async function* coalesceChunks(pieces: AsyncIterable<string>): AsyncGenerator<string> {
  let parts: string[] = [];
  let length = 0;
  for await (const piece of pieces) {
    parts.push(piece);
    length += piece.length;
    if (length < PIECE_CHARACTERS) continue;
    yield parts.join("");
    parts = [];
    length = 0;
  }
  if (length > 0) yield parts.join("");
}
