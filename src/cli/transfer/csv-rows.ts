/**
 * Parses delimited text incrementally into rows. Lines may end with LF, CRLF or CR. Cells may be
 * quoted, and spaces outside quotes are trimmed.
 */
import { CronosError } from "../../base/errors.ts";

/** The maximum length of a row. Without it, an unclosed quote would buffer the rest of the file. */
const ROW_CHARACTERS_MAX = 32 * 1024 * 1024;

export interface CsvRow {
  /** The 1-based number of the row's first line. */
  readonly line: number;
  readonly cells: readonly string[];
  /** How each cell was written: true if it was quoted, or its original text if it was trimmed. */
  readonly written: readonly (true | string | undefined)[];
  /** The reason why the row cannot be used, if that is already known. */
  readonly fault?: string;
}

interface RowInProgress {
  readonly cells: string[];
  readonly written: (true | string | undefined)[];
  readonly isLast: boolean;
}

export class CsvRowParser {
  readonly #delimiter: string;
  readonly #bare: RegExp;
  #rest = "";
  #line = 1;

  constructor(delimiter: string) {
    this.#delimiter = delimiter;
    const code = delimiter.charCodeAt(0).toString(16).padStart(4, "0");
    this.#bare = new RegExp(`[^\\r\\n\\u${code}]*`, "y");
  }

  /** Adds a chunk and yields the rows that it completes. */
  *read(text: string, isLast = false): Generator<CsvRow, void, undefined> {
    const given = this.#rest + text;
    let at = 0;
    while (at < given.length) {
      const row: RowInProgress = { cells: [], written: [], isLast };
      const end = this.#row(given, at, row);
      if (end === undefined) break;
      yield { line: this.#line, cells: row.cells, written: row.written };
      this.#line += linesIn(given, at, end);
      at = end;
    }
    this.#rest = given.slice(at);
    if (this.#rest === "" || (!isLast && this.#rest.length < ROW_CHARACTERS_MAX)) return;
    const reason = `Line ${this.#line} has a quote that is never closed`;
    throw new CronosError("INVALID_ARGUMENT", reason);
  }

  /**
   * Parses one row. Returns the index after its line ending, or undefined if more input is needed.
   */
  #row(text: string, from: number, { cells, written, isLast }: RowInProgress): number | undefined {
    for (let at = from; ; at++) {
      const start = at;
      const quote = quoteAt(text, at, this.#delimiter);
      let value = "";
      if (quote !== undefined) {
        const end = closingQuote(text, quote + 1);
        if (end === undefined) return undefined;
        value = text.slice(quote + 1, end).replaceAll('""', '"');
        at = end + 1;
      }
      this.#bare.lastIndex = at;
      const bare = this.#bare.exec(text)?.[0] ?? "";
      at += bare.length;
      if (quote !== undefined && bare.trim() === "") written[cells.length] = true;
      else {
        // In `"Big" Joe` the quotes are part of the text.
        const whole = quote === undefined ? bare : text.slice(start, at);
        value = whole.trim();
        if (value !== whole) written[cells.length] = whole;
      }
      cells.push(value);
      if (at >= text.length) return isLast ? at : undefined;
      const sign = text[at];
      if (sign === "\n") return at + 1;
      if (sign !== "\r") continue;
      if (at + 1 === text.length && !isLast) return undefined;
      return text[at + 1] === "\n" ? at + 2 : at + 1;
    }
  }
}

/** Returns the index of the cell's opening quote, or undefined if the cell is not quoted. */
function quoteAt(text: string, from: number, delimiter: string): number | undefined {
  let at = from;
  const blank = delimiter === " " ? "" : " ";
  while (text[at] === blank) at++;
  return text[at] === '"' ? at : undefined;
}

function closingQuote(text: string, from: number): number | undefined {
  for (let at = text.indexOf('"', from); at >= 0; at = text.indexOf('"', at + 2)) {
    if (text[at + 1] !== '"') return at;
  }
  return undefined;
}

function linesIn(text: string, from: number, end: number): number {
  let count = 0;
  for (let at = from; at < end; at++) {
    const code = text.charCodeAt(at);
    if (code === 10 || (code === 13 && text.charCodeAt(at + 1) !== 10)) count++;
  }
  return count;
}
