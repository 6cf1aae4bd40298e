/** Builds a text from many short parts, several times faster than `+=` does. */

const FIRST_UNITS = 1_024;

/** Returns the UTF-16 code units of the concatenated strings. */
export function codeUnitsOf(texts: readonly string[]): readonly number[] {
  const text = texts.join("");
  return Array.from({ length: text.length }, (_, at) => text.charCodeAt(at));
}

export class TextBuilder {
  readonly #first = Buffer.alloc(2 * FIRST_UNITS);
  #bytes = this.#first;
  #end = 0;

  add(codes: readonly number[]): void {
    let end = this.#end;
    if (end + 2 * codes.length > this.#bytes.length) {
      this.#bytes = Buffer.concat([this.#bytes], 2 * (end + 2 * codes.length));
    }
    const bytes = this.#bytes;
    for (const code of codes) {
      bytes[end++] = code;
      bytes[end++] = code >> 8;
    }
    this.#end = end;
  }

  /** Returns the text and begins a new one. The memory of a long text is freed. */
  take(): string {
    const text = this.#bytes.toString("utf16le", 0, this.#end);
    this.#bytes = this.#first;
    this.#end = 0;
    return text;
  }
}
