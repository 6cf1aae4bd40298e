/** Finds the headers in the middle of a file that consists of several tables. */
import { CronosError } from "../../base/errors.ts";
import { parseCellValue } from "./cell-values.ts";
import { isName } from "./csv-header.ts";
import type { CsvRow } from "./csv-rows.ts";

export class RepeatedHeaderFilter {
  /** The number of rows that repeat the header. */
  repeats = 0;
  readonly #names: readonly string[];
  readonly #known: ReadonlySet<string>;
  readonly #isSeries: boolean;
  #previous: readonly string[] = [];
  /** The line of the last row, if that is the header of another table. */
  #otherHeader: number | undefined;

  constructor(names: readonly string[], isSeries: boolean) {
    this.#names = names;
    this.#known = new Set(names.filter((name) => name !== ""));
    this.#isSeries = isSeries;
  }

  /**
   * Returns false for a row that repeats the header. Throws INVALID_ARGUMENT for a row below a
   * different header, because its values would be stored under the wrong names.
   */
  isData({ line, cells }: CsvRow): boolean {
    if (this.#known.size < 2) return true;
    if (
      this.#names.every((name, at) => name === cells[at]) &&
      cells.length === this.#names.length
    ) {
      this.repeats++;
      this.#otherHeader = undefined;
      return false;
    }
    if (this.#otherHeader !== undefined) {
      const state = `Line ${this.#otherHeader} is the header of a table with other columns`;
      const text = `${state}: import each table from a file of its own`;
      throw new CronosError("INVALID_ARGUMENT", text);
    }
    if (this.#isHeader(cells)) this.#otherHeader = line;
    this.#previous = cells;
    return true;
  }

  #isHeader(cells: readonly string[]): boolean {
    const shared = cells.filter((cell) => this.#known.has(cell));
    const mayBeRenamed = this.#isSeries && cells.length === this.#names.length;
    if (shared.length === 0 && !mayBeRenamed) return false;
    if (!cells.every(isName) || new Set(cells).size < cells.length) return false;
    if (shared.length >= 2 && 2 * shared.length > cells.length) return true;
    // Otherwise the row could be text, unless it names a column that has had values.
    const hadValue = (at: number): boolean => !isName(this.#previous[at] ?? "");
    if (shared.some((name) => hadValue(this.#names.indexOf(name)))) return true;
    // A row of points has a time, so one that consists of names is a header.
    const areNames = cells.every((cell) => parseCellValue(cell) === undefined);
    return mayBeRenamed && areNames && cells.filter((_, at) => hadValue(at)).length >= 2;
  }
}
