/** Reads the rows of a query one at a time, with one row of lookahead. */
import type { CellValue } from "../../result.ts";

export type Row = readonly CellValue[];

export class RowReader {
  readonly #source: AsyncIterator<readonly Row[]>;
  #rows: readonly Row[] = [];
  #position = 0;
  #isDone = false;

  constructor(source: AsyncIterable<readonly Row[]>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** The next row. It is undefined at the end, or if fill() must be awaited first. */
  get next(): Row | undefined {
    return this.#rows[this.#position];
  }

  /** Whether rows must be fetched before `next` is valid. */
  get isEmpty(): boolean {
    return this.#position >= this.#rows.length && !this.#isDone;
  }

  async fill(): Promise<void> {
    while (this.isEmpty) {
      const { done, value } = await this.#source.next();
      this.#position = 0;
      this.#rows = done === true ? [] : value;
      this.#isDone = done === true;
    }
  }

  skip(): void {
    this.#position += 1;
  }
}

/** Returns the timestamp in a row's first column. */
export function timeOfRow(row: Row): bigint {
  const [time] = row;
  return typeof time === "bigint" ? time : 0n;
}
