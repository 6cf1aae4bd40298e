/**
 * Builds a text of any length in steps. A string of millions of pieces would be flattened and
 * encoded in one long step when it is sent, so a long text is encoded as it grows.
 */
const CHUNK_CHARACTERS = 32 * 1024;

export class ChunkedText {
  readonly #chunks: Buffer[] = [];
  #text = "";

  /** Returns whether the caller should now yield. `text` must not end within a surrogate pair. */
  add(text: string): boolean {
    this.#text += text;
    if (this.#text.length < CHUNK_CHARACTERS) return false;
    this.#chunks.push(Buffer.from(this.#text));
    this.#text = "";
    return true;
  }

  /** Returns a short text as a string, and a long one as UTF-8. */
  finish(): string | Buffer {
    if (this.#chunks.length === 0) return this.#text;
    return Buffer.concat([...this.#chunks, Buffer.from(this.#text)]);
  }
}
