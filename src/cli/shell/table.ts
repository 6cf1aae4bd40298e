/**
 * Prints rows in each output format. Rows are streamed, so column widths are set by the first rows
 * and grow if later rows need more space.
 */
import { unreachable } from "../../base/assert.ts";
import { csvCell } from "./csv-cell.ts";
import type { OutputFormat } from "./formats.ts";
import { toTerminalSafeJson, escapeTerminalLine, tsvCell } from "./safe-text.ts";
import type { Screen } from "./screen.ts";
import { truncateToWidth, displayWidth } from "./text-width.ts";
import type { ShellTimeZone } from "./zone.ts";

export interface OutputContext {
  readonly screen: Screen;
  readonly format: OutputFormat;
  readonly isExpanded: boolean;
  readonly zone: ShellTimeZone;
}

/**
 * A cell value. `time` is an RFC 3339 timestamp, which is not escaped so that spreadsheets can
 * parse it.
 */
export type Cell = string | number | bigint | boolean | undefined | { readonly time: string };

export interface Column<Row> {
  readonly name: string;
  /**
   * Returns the machine-readable value. A column without this function appears only in the table
   * format.
   */
  readonly value?: (row: Row) => Cell;
  /** Returns the text for the table format, if it differs from `value`. */
  readonly shown?: (row: Row, zone: ShellTimeZone) => string;
  readonly isRight?: boolean;
  /** The minimum width, which keeps the column stable when rows arrive one at a time. */
  readonly widthMin?: number;
}

/** No column is truncated to less than this width. */
const CUT_WIDTH_MIN = 20;

export class TablePrinter<Row> {
  readonly #view: OutputContext;
  readonly #columns: readonly Column<Row>[];
  readonly #jsonOf: (row: Row) => unknown;
  #widths: readonly number[];
  #count = 0;

  constructor(
    view: OutputContext,
    columns: readonly Column<Row>[],
    jsonOf = (row: Row): unknown => row,
  ) {
    this.#view = view;
    const isForPeople = view.format === "table";
    this.#columns = columns.filter(({ value }) => isForPeople || value !== undefined);
    this.#jsonOf = jsonOf;
    this.#widths = this.#columns.map(({ name, widthMin = 0 }) => {
      return Math.max(displayWidth(escapeTerminalLine(name)), widthMin);
    });
  }

  get count(): number {
    return this.#count;
  }

  async add(rows: readonly Row[]): Promise<void> {
    if (rows.length === 0) return;
    const { screen, format, isExpanded } = this.#view;
    const isFirst = this.#count === 0;
    const lines = this.#linesOf(rows);
    this.#count += rows.length;
    if (isFirst && format === "table" && !isExpanded) await screen.print([this.header()], "bold");
    if (isFirst && format === "csv") {
      await screen.print([this.#columns.map(({ name }) => csvCell(name)).join(",")]);
    }
    await screen.print(lines);
  }

  /** Formats rows as aligned lines. It updates the column widths, so call header() afterwards. */
  aligned(rows: readonly Row[]): string[] {
    const cells = rows.map((row) => this.#shown(row).map(escapeTerminalLine));
    this.#widths = this.#widths.map((width, at) => {
      return cells.reduce((widest, row) => Math.max(widest, displayWidth(row[at] ?? "")), width);
    });
    const widths = fitWidths(this.#widths, this.#view.screen.columns);
    return cells.map((row) => this.#line(row, widths));
  }

  header(): string {
    const names = this.#columns.map(({ name }) => escapeTerminalLine(name));
    return this.#line(names, fitWidths(this.#widths, this.#view.screen.columns));
  }

  #linesOf(rows: readonly Row[]): string[] {
    const { format, isExpanded } = this.#view;
    const values = (row: Row, quoted: (text: string) => string): string[] => {
      return this.#columns.map(({ value }) => cellText(value?.(row), quoted));
    };
    switch (format) {
      case "json":
        return rows.map((row) => toTerminalSafeJson(this.#jsonOf(row)));
      case "csv":
        return rows.map((row) => values(row, csvCell).join(","));
      case "raw":
        return rows.map((row) => values(row, tsvCell).join("\t"));
      case "table":
        if (!isExpanded) return this.aligned(rows);
        return rows.flatMap((row, at) => {
          const cells = this.#shown(row);
          const pairs = this.#columns.map(({ name }, n) => [name, cells[n] ?? ""] as const);
          return [`-[ ${this.#count + at + 1} ]-`, ...formatNameValueLines(pairs)];
        });
      default:
        return unreachable(format);
    }
  }

  #shown(row: Row): string[] {
    return this.#columns.map(({ value, shown }) => {
      return shown?.(row, this.#view.zone) ?? cellText(value?.(row), String);
    });
  }

  #line(cells: readonly string[], widths: readonly number[]): string {
    const padded = cells.map((cell, at) => {
      const width = widths[at] ?? 0;
      const text = truncateToWidth(cell, width);
      const isRight = this.#columns[at]?.isRight === true;
      if (!isRight && at === cells.length - 1) return text;
      const blanks = " ".repeat(Math.max(0, width - displayWidth(text)));
      return isRight ? blanks + text : text + blanks;
    });
    return padded.join("  ").trimEnd();
  }
}

/**
 * Formats name-value pairs, one per line. Continuation lines are indented, so they cannot be
 * mistaken for pairs.
 */
export function formatNameValueLines(pairs: readonly (readonly [string, string])[]): string[] {
  const width = pairs.reduce(
    (widest, [name]) => Math.max(widest, displayWidth(escapeTerminalLine(name))),
    0,
  );
  return pairs.flatMap(([name, value]) => {
    return value.split(/\r?\n/).map((line, at) => {
      const head = at === 0 ? escapeTerminalLine(name) : "";
      return `${head}${" ".repeat(width - displayWidth(head))}  ${escapeTerminalLine(line)}`.trimEnd();
    });
  });
}

export function cellText(cell: Cell, quoted: (text: string) => string): string {
  if (typeof cell === "string") return quoted(cell);
  return typeof cell === "object" ? cell.time : String(cell ?? "");
}

/**
 * Narrows the widest columns until a line fits the terminal. If that is not enough, the line wraps.
 */
function fitWidths(widths: readonly number[], columns: number): readonly number[] {
  const availableWidth = columns - 2 * (widths.length - 1);
  const sumWith = (most: number): number => {
    return widths.reduce((sum, width) => sum + Math.min(width, most), 0);
  };
  if (sumWith(Infinity) <= availableWidth) return widths;
  let most = availableWidth;
  while (most > CUT_WIDTH_MIN && sumWith(most) > availableWidth) most--;
  return widths.map((width) => Math.min(width, Math.max(most, CUT_WIDTH_MIN)));
}
