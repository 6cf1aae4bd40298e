/**
 * Finds out how a table is written from its first rows: the separator, and the row with the names
 * of the columns, which may have titles and empty rows above it.
 */
import { CronosError } from "../../base/errors.ts";
import { unmarkedText } from "./cell-marks.ts";
import { readCell } from "./cell-values.ts";
import { CsvRows } from "./csv-rows.ts";
import type { CsvRow } from "./csv-rows.ts";

/** In the order in which they are preferred. */
const delimiters = [",", ";", "\t", "|"] as const;
const ROWS_MAX = 200;

export interface CsvHeader {
  readonly delimiter: string;
  /** Its line; 0: the names were given, and the table has none. */
  readonly line: number;
  /** By place; undefined: a column without a name. */
  readonly names: readonly (string | undefined)[];
  /** How many rows above the names have content, such as a title. */
  readonly titles: number;
}

export interface HeaderOptions {
  readonly delimiter?: string | undefined;
  readonly columns?: readonly string[] | undefined;
  /** Whether apostrophes are data. */
  readonly isPlain?: boolean | undefined;
}

export function csvHeader(sample: string, options: HeaderOptions): CsvHeader {
  // Excel reads this line itself.
  const told = /^sep=(.)\r?\n/i.exec(sample)?.[1];
  const delimiter = options.delimiter ?? told ?? delimiterOf(sample);
  const all = rowsOf(sample, delimiter);
  if (options.columns !== undefined) {
    const names = options.columns.map((name) => (name === "" ? undefined : name));
    return { delimiter, line: beginsWithNames(all) ? 1 : 0, names, titles: 0 };
  }
  const { width } = usualWidth(all);
  // A row with too many cells is told when it is read.
  const rows = withNamedIndex(all.filter(({ cells }) => cells.length <= width));
  const mostNames = Math.max(0, ...rows.map(filledCells));
  const at = rows.findIndex((row) => filledCells(row) === mostNames);
  const header = widerNames(all, rows[at]) ?? rows[at];
  if (header === undefined || mostNames === 0) {
    throw new CronosError("INVALID_ARGUMENT", "There is no table: the input is empty");
  }
  checkHeader(header, rows.slice(0, at));
  const names = header.cells.map((name) => {
    const unmarked = options.isPlain === true ? undefined : unmarkedText(name);
    return name === "" ? undefined : (unmarked ?? name).normalize("NFC");
  });
  const twice = names.find((name, place) => name !== undefined && names.indexOf(name) !== place);
  const above = all.filter((row) => row.line < header.line && filledCells(row) > 0);
  const titles = above.length - (told === undefined ? 0 : 1);
  if (twice === undefined) return { delimiter, line: header.line, names, titles };
  const text = `Line ${header.line} has two columns ${twice}: give each a name of its own`;
  throw new CronosError("INVALID_ARGUMENT", text);
}

/** The first line, if it has more names than the rows right below it have cells. */
function widerNames([first, second]: readonly CsvRow[], found?: CsvRow): CsvRow | undefined {
  if (first === undefined || found === undefined || found !== second) return undefined;
  return filledCells(first) > found.cells.length && first.cells.every(isName) ? first : undefined;
}

/** pandas and R write the labels of the rows as a first column without a name. */
function withNamedIndex(rows: readonly CsvRow[]): readonly CsvRow[] {
  const [first, second] = rows;
  if (first?.line !== 1 || second === undefined) return rows;
  const [corner, ...names] = first.cells;
  const hasLabels = corner === "" && second.cells[0] !== "";
  if (!hasLabels || names.length === 0 || names.includes("")) return rows;
  if (second.cells.length !== first.cells.length) return rows;
  // One word above two names is rather a title.
  if (names.length === 1 && second.cells.every(isName)) return rows;
  const cells = [names.includes("index") ? "_index" : "index", ...names];
  return [{ ...first, cells }, ...rows.slice(1)];
}

/** Whether the first line has only names, and one of them is above nothing but values. */
function beginsWithNames([first, ...others]: readonly CsvRow[]): boolean {
  if (first?.line !== 1 || !first.cells.every(isName)) return false;
  return first.cells.some((name, at) => {
    const below = others.map(({ cells }) => cells[at] ?? "").filter((cell) => cell !== "");
    return readCell(name) === undefined && below.length > 0 && !below.some(isName);
  });
}

/** The separator that gives most rows the same number of cells. */
function delimiterOf(sample: string): string {
  let best: { readonly delimiter: string; readonly share: number } | undefined;
  for (const delimiter of delimiters) {
    const { width, share } = usualWidth(rowsOf(sample, delimiter));
    if (width > 1 && share > (best?.share ?? 0)) best = { delimiter, share };
  }
  return best?.delimiter ?? ",";
}

/** How many cells most rows have, and the part of the rows that have them. */
function usualWidth(rows: readonly CsvRow[]): { readonly width: number; readonly share: number } {
  const counts = new Map<number, number>();
  const filled = rows.filter((row) => filledCells(row) > 0);
  for (const { cells } of filled) counts.set(cells.length, (counts.get(cells.length) ?? 0) + 1);
  const [width = 1, count = 0] = [...counts].sort((a, b) => b[1] - a[1] || b[0] - a[0])[0] ?? [];
  return { width, share: count / Math.max(1, filled.length) };
}

/** The first rows that are complete. */
function rowsOf(sample: string, delimiter: string): CsvRow[] {
  const rows: CsvRow[] = [];
  try {
    for (const row of new CsvRows(delimiter).read(sample)) {
      rows.push(row);
      if (rows.length === ROWS_MAX) break;
    }
  } catch {
    // With this separator a quote is never closed: it is another one, or reading tells the line.
  }
  return rows;
}

function filledCells({ cells }: CsvRow): number {
  return cells.reduce((count, cell) => count + (cell === "" ? 0 : 1), 0);
}

/** Refuses data in the place of names. */
function checkHeader({ line, cells }: CsvRow, above: readonly CsvRow[]): void {
  const value = cells.find((cell) => !isName(cell));
  if (value === undefined) return;
  const near = above.findLast((row) => filledCells(row) > 1 && row.cells.every(isName));
  const missing = near?.cells.findIndex((cell, at) => cell === "" && cells[at] !== "") ?? -1;
  const reason =
    near !== undefined && missing >= 0
      ? `Line ${near.line} has no name for column ${missing + 1}`
      : `Line ${line} has the value ${value} where names of columns are expected`;
  throw new CronosError("INVALID_ARGUMENT", `${reason}: add it, or say --columns id,name,…`);
}

/** Numbers may be names if they are years. */
function isName(cell: string): boolean {
  if (/^(?:19|20)\d\d$/.test(cell)) return true;
  const reading = readCell(cell);
  return reading === undefined || "kind" in reading ? cell === "" || !/^\d/.test(cell) : false;
}
