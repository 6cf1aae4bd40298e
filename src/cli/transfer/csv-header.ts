/**
 * Detects the delimiter and the header row of a table from its first rows. Titles and empty rows
 * may precede the header.
 */
import { CronosError } from "../../base/errors.ts";
import { unescapeSpreadsheetText } from "./spreadsheet-escape.ts";
import { parseCellValue } from "./cell-values.ts";
import { CsvRowParser } from "./csv-rows.ts";
import type { CsvRow } from "./csv-rows.ts";

/** The delimiters that are detected, with their names in messages. */
export const delimiterNames: ReadonlyMap<string, string> = new Map([
  [",", "comma"],
  [";", "semicolon"],
  ["\t", "tab"],
  ["|", "vertical bar"],
]);
const ROWS_MAX = 200;

export interface CsvHeader {
  readonly delimiter: string;
  /** The line number of the header, or 0 if there is none and --columns supplies the names. */
  readonly line: number;
  /** The column names in order, with undefined for an unnamed column. */
  readonly names: readonly (string | undefined)[];
  /** The number of non-empty rows above the header, such as titles. */
  readonly titles: number;
}

export interface HeaderOptions {
  readonly delimiter?: string | undefined;
  readonly columns?: readonly string[] | undefined;
  /** If true, leading apostrophes are kept as data. */
  readonly isPlain?: boolean | undefined;
}

/** The delimiter of a first line such as `sep=;`, which Excel reads. */
export function parseSepDirective(sample: string): string | undefined {
  return /^sep=(.)\r?\n/i.exec(sample)?.[1];
}

export function detectCsvHeader(sample: string, options: HeaderOptions): CsvHeader {
  const stated = parseSepDirective(sample);
  const delimiter = options.delimiter ?? stated ?? delimiterOf(sample);
  const all = rowsOf(sample, delimiter);
  if (options.columns !== undefined) {
    const names = options.columns.map((name) => (name === "" ? undefined : name));
    return { delimiter, line: beginsWithNames(all) ? 1 : 0, names, titles: 0 };
  }
  const { width } = usualWidth(all);
  // Ignore rows with too many cells here. The import reports them later.
  const rows = withNamedIndex(all.filter(({ cells }) => cells.length <= width));
  const mostNames = Math.max(0, ...rows.map(filledCells));
  const at = rows.findIndex((row) => filledCells(row) === mostNames);
  const header = widerNames(all, rows[at]) ?? rows[at];
  if (header === undefined || mostNames === 0) {
    throw new CronosError("INVALID_ARGUMENT", "There is no table: the input is empty");
  }
  checkHeader(header, rows.slice(0, at));
  const names = header.cells.map((name) => {
    const unmarked = options.isPlain === true ? undefined : unescapeSpreadsheetText(name);
    return name === "" ? undefined : (unmarked ?? name).normalize("NFC");
  });
  const twice = names.find(
    (name, columnIndex) => name !== undefined && names.indexOf(name) !== columnIndex,
  );
  const above = all.filter((row) => row.line < header.line && filledCells(row) > 0);
  const titles = above.length - (stated === undefined ? 0 : 1);
  if (twice === undefined) return { delimiter, line: header.line, names, titles };
  const text = `Line ${header.line} has two columns ${twice}: give each a unique name`;
  throw new CronosError("INVALID_ARGUMENT", text);
}

/** Returns the first row if it is a header with more names than the next row has cells. */
function widerNames([first, second]: readonly CsvRow[], found?: CsvRow): CsvRow | undefined {
  if (first === undefined || found === undefined || found !== second) return undefined;
  return filledCells(first) > found.cells.length && first.cells.every(isName) ? first : undefined;
}

/** Names the index column, which pandas and R write as an unnamed first column. */
function withNamedIndex(rows: readonly CsvRow[]): readonly CsvRow[] {
  const [first, second] = rows;
  if (first?.line !== 1 || second === undefined) return rows;
  const [corner, ...names] = first.cells;
  const hasLabels = corner === "" && second.cells[0] !== "";
  if (!hasLabels || names.length === 0 || names.includes("")) return rows;
  if (second.cells.length !== first.cells.length) return rows;
  // Name no index column if one word stands above a row of two names, as it is more likely a title.
  if (names.length === 1 && second.cells.every(isName)) return rows;
  const cells = [names.includes("index") ? "_index" : "index", ...names];
  return [{ ...first, cells }, ...rows.slice(1)];
}

/**
 * Returns true if the first line looks like a header: it has only names, and at least one column
 * has only typed values below it.
 */
function beginsWithNames([first, ...others]: readonly CsvRow[]): boolean {
  if (first?.line !== 1 || !first.cells.every(isName)) return false;
  return first.cells.some((name, at) => {
    const below = others.map(({ cells }) => cells[at] ?? "").filter((cell) => cell !== "");
    return parseCellValue(name) === undefined && below.length > 0 && !below.some(isName);
  });
}

interface Split {
  readonly delimiter: string;
  readonly rows: readonly CsvRow[];
  readonly width: number;
  readonly share: number;
}

/**
 * Returns the delimiter that gives the most rows the same number of cells. If another delimiter
 * also splits the header and most rows, the cell contents decide. Throws if the choice remains
 * ambiguous.
 */
function delimiterOf(sample: string): string {
  const splits = Array.from(delimiterNames.keys(), (delimiter) => {
    const rows = rowsOf(sample, delimiter);
    return { delimiter, rows, ...usualWidth(rows) };
  }).filter(({ width }) => width > 1);
  const [best] = splits.toSorted((a, b) => b.share - a.share);
  if (best === undefined) return ",";
  const header = best.rows.find(({ cells }) => cells.length === best.width)?.line;
  const rivals = splits.filter((split) => {
    const own = split.rows.find(({ line }) => line === header);
    return split === best || (split.share >= 0.5 && own?.cells.length === split.width);
  });
  const left = rivals.filter((one) => {
    return !rivals.some((other) => other !== one && isContent(one.delimiter, other, header ?? 0));
  });
  const [only] = left;
  if (only !== undefined && left.length === 1) return only.delimiter;
  const names = rivals.map(({ delimiter }) => delimiterNames.get(delimiter)).join(" or a ");
  const flags = rivals.map(({ delimiter }) => (delimiter === "\t" ? "tab" : `'${delimiter}'`));
  const text = `The delimiter may be a ${names}: pass --delimiter ${flags.join(" or ")}`;
  throw new CronosError("INVALID_ARGUMENT", text);
}

/**
 * Returns true if the character `sign` is plausible as cell content when the rows are split at
 * `delimiter`, and so is not the real delimiter.
 */
function isContent(sign: string, { delimiter, rows }: Split, header: number): boolean {
  const bare = rows.flatMap(({ line, cells, written }) => {
    const found = cells.filter((cell, at) => written[at] !== true && cell.includes(sign));
    return line < header ? [] : found.map((cell) => ({ cell, line }));
  });
  if (bare.length === 0) return true;
  // Next to a quote in an unquoted cell, `sign` is not content: the rows were split in the wrong
  // places.
  if (bare.some(({ cell }) => cell.includes(`"${sign}`) || cell.includes(`${sign}"`))) return false;
  if (delimiter === "\t") return true;
  if (sign !== ",") return false;
  // Commas count as content if they occur only inside numbers or prose.
  return bare.every(({ cell, line }) => line === header || !/(?<!\d),\S|,[^\d\s]|,$/.test(cell));
}

/** Returns the most common number of cells per row, and the fraction of rows that have it. */
function usualWidth(rows: readonly CsvRow[]): { readonly width: number; readonly share: number } {
  const counts = new Map<number, number>();
  const filled = rows.filter((row) => filledCells(row) > 0);
  for (const { cells } of filled) counts.set(cells.length, (counts.get(cells.length) ?? 0) + 1);
  const [width = 1, count = 0] = [...counts].sort((a, b) => b[1] - a[1] || b[0] - a[0])[0] ?? [];
  return { width, share: count / Math.max(1, filled.length) };
}

/** Parses up to ROWS_MAX complete rows from the sample. */
function rowsOf(sample: string, delimiter: string): CsvRow[] {
  const rows: CsvRow[] = [];
  try {
    for (const row of new CsvRowParser(delimiter).read(sample)) {
      rows.push(row);
      if (rows.length === ROWS_MAX) break;
    }
  } catch {
    // Ignore an unclosed quote. Either the delimiter is wrong, or the error is reported during the
    // import.
  }
  return rows;
}

function filledCells({ cells }: CsvRow): number {
  return cells.reduce((count, cell) => count + (cell === "" ? 0 : 1), 0);
}

/** Refuses a header that contains values. */
function checkHeader({ line, cells }: CsvRow, above: readonly CsvRow[]): void {
  const value = cells.find((cell) => !isName(cell));
  if (value === undefined) return;
  const near = above.findLast((row) => filledCells(row) > 1 && row.cells.every(isName));
  const missing = near?.cells.findIndex((cell, at) => cell === "" && cells[at] !== "") ?? -1;
  const reason =
    near !== undefined && missing >= 0
      ? `Line ${near.line} has no name for column ${missing + 1}`
      : `Line ${line} has the value ${value} where names of columns are expected`;
  throw new CronosError("INVALID_ARGUMENT", `${reason}: add it, or pass --columns id,name,…`);
}

/**
 * Returns true if the cell could be a column name. Years qualify, but other numbers and email
 * addresses do not.
 */
export function isName(cell: string): boolean {
  if (/^[\w.+-]+@[\w-]+\.[\w.-]+$/.test(cell)) return false;
  if (/^(?:19|20)\d\d$/.test(cell)) return true;
  const reading = parseCellValue(cell);
  return reading === undefined || "kind" in reading ? cell === "" || !/^\d/.test(cell) : false;
}
