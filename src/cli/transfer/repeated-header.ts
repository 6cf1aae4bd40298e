/** Finds the headers in the middle of a file that consists of several tables. */
import { CronosError } from "../../base/errors.ts";
import { parseCellValue } from "./cell-values.ts";
import { isName } from "./csv-header.ts";
import type { CsvRow } from "./csv-rows.ts";
import { timeNames } from "./row-times.ts";

type RowKind = "data" | "header" | "ambiguous";

export class RepeatedHeaderFilter {
  /** The number of rows that repeat the header. */
  repeats = 0;
  /** The line of the first row that was kept as data, although it may be a header. */
  ambiguousLine: number | undefined;
  readonly #names: readonly string[];
  /** The number of columns that have a name. */
  readonly #width: number;
  /** The names in lower case. */
  readonly #known: ReadonlySet<string>;
  readonly #isSeries: boolean;
  #previous: readonly string[] = [];
  /** A header matters only if a row follows it, so the next row acts on the kind of the last. */
  #last: { readonly line: number; readonly kind: RowKind } | undefined;

  constructor(names: readonly string[], isSeries: boolean) {
    this.#names = names;
    this.#width = names.filter((name) => name !== "").length;
    this.#known = new Set(names.filter((name) => name !== "").map((name) => name.toLowerCase()));
    this.#isSeries = isSeries;
  }

  /**
   * Returns false for a row that repeats the header. Throws INVALID_ARGUMENT for a row below a
   * different header, because its values would be stored under the wrong names.
   */
  isData({ line, cells }: CsvRow): boolean {
    if (this.#width < 2) return true;
    if (this.#isRepeat(cells)) {
      this.repeats++;
      this.#last = undefined;
      return false;
    }
    if (this.#last?.kind === "ambiguous") this.ambiguousLine ??= this.#last.line;
    if (this.#last?.kind === "header") {
      const state = `Line ${this.#last.line} is the header of a table with other columns`;
      const text = `${state}: import each table from a file of its own`;
      throw new CronosError("INVALID_ARGUMENT", text);
    }
    this.#last = { line, kind: this.#kindOf(cells) };
    this.#previous = cells;
    return true;
  }

  #isRepeat(cells: readonly string[]): boolean {
    if (cells.length !== this.#names.length) return false;
    // Letter case is significant if it is all that distinguishes two columns, such as t and T.
    const ignoresCase = this.#known.size === this.#width;
    return this.#names.every((name, at) => {
      return name === cells[at] || (ignoresCase && name.toLowerCase() === cells[at]?.toLowerCase());
    });
  }

  #kindOf(cells: readonly string[]): RowKind {
    const isKnown = (cell: string): boolean => this.#known.has(cell.toLowerCase());
    const hadValue = (at: number): boolean => !isName(this.#previous[at] ?? "");
    if (!cells.every(isName) || new Set(cells).size < cells.length) return "data";
    const shared = cells.filter(isKnown);
    if (shared.length >= 2 && 2 * shared.length > cells.length) return "header";
    // Otherwise the row could be text, unless it names a column that has had values.
    if (shared.some((name) => hadValue(this.#names.indexOf(name)))) return "header";
    const belowValues = cells.filter((_, at) => hadValue(at));
    if (belowValues.some(isKnown)) return "header";
    if (belowValues.length < 2 || cells.length !== this.#names.length) return "data";
    if (cells.some((cell) => parseCellValue(cell) !== undefined)) return "data";
    // A row of points has a time, so one that consists of names is a header. A document may have
    // words such as "absent" in place of all its values.
    const namesTime = belowValues.some((cell) => timeNames.test(cell));
    if (this.#isSeries || namesTime) return "header";
    // Text such as "12b" cannot be a name, but words below it are no sign of another table.
    return this.#previous.some((cell) => parseCellValue(cell) !== undefined) ? "ambiguous" : "data";
  }
}
