/** Counts, for the summary, the values that an import guesses, converts or leaves out. */
import { pluralize } from "./pluralize.ts";

/** The maximum number of (column, conversion) pairs to list. The rest are reported as one total. */
const LISTED_MAX = 100;
const SHOWN_CHARACTERS_MAX = 40;

/** The summary text for each conversion. COLUMN is replaced by the column's name. */
const conversionTexts = {
  apostrophe: "the leading apostrophe is removed; --plain keeps it",
  null: "stored as null",
  missing: "left out as missing",
  marker: "kept as text; --missing leaves such cells out",
  trimmed: "surrounding spaces are removed; --all-text keeps them",
  grouped: "thousands separators are removed",
  exponent: "stored as a number; --types 'COLUMN=text' keeps the notation",
  zeros: "trailing zeros are dropped; --types 'COLUMN=text' keeps them",
  amountZeros: "trailing zeros are dropped; --types 'COLUMN=decimal' keeps them",
  rounded: "rounded to a float",
  truncated: "truncated to milliseconds",
  belowNanoseconds: "truncated to nanoseconds",
  century: "the year is assumed to be from 1970 to 2069",
  decimalComma: "the comma is assumed to be a decimal mark; --types 'COLUMN=text' keeps it",
  monthFirst: "the month is assumed to come first; --dates sets the order",
  dayFirst: "the day is assumed to come first; --dates sets the order",
  noZone: "assumed to be in UTC; --tz sets the zone",
  offset: "converted to UTC",
  repeatedHour: "the time occurs twice in this zone, and the earlier one is assumed",
  orderedHour:
    "the time occurs twice in this zone; the order of the rows decides where it can, and otherwise the earlier one is assumed",
  skippedHour: "the time does not exist in this zone, and is moved forward",
  spreadsheetDay: "read as the day number of a spreadsheet",
  digits: "read as a date, YYYYMMDD[HH[MM[SS]]]; --types 'COLUMN=integer' reads Unix time",
  seconds: "read as Unix time in seconds",
  milliseconds: "read as Unix time in milliseconds",
  microseconds: "read as Unix time in microseconds",
  nanoseconds: "read as Unix time in nanoseconds",
  unit: "stored as a number without the unit; --types 'COLUMN=text' keeps it",
  word: "not a reading, and stored in the field COLUMN_text; --missing leaves such cells out",
  asText: "stored as text",
  asDecimal: "stored as a decimal, because a float would lose digits",
  timeField: "left out, because a field cannot be named time",
  repeatedField: "left out, because the line has the field again",
  replacedId: "left out, because --id names another column",
} as const;

export type CellConversionKind = keyof typeof conversionTexts;

/** Records that `value` in `column` was converted. */
export type CellConversionListener = (
  column: string,
  conversion: CellConversionKind,
  value: string,
) => void;

/** A no-op counter for the passes that only examine the input. */
export const noopConversionListener: CellConversionListener = () => {};

export class CellConversionCounter {
  readonly #columns = new Map<
    string,
    Map<CellConversionKind, { count: number; example: string }>
  >();
  #listed = 0;
  #others = 0;

  readonly count: CellConversionListener = (column, conversion, value) => {
    const counts = this.#columns.get(column);
    const known = counts?.get(conversion);
    if (known !== undefined) known.count++;
    else if (this.#listed === LISTED_MAX) this.#others++;
    else {
      this.#listed++;
      const first = { count: 1, example: formatCellForMessage(value) };
      this.#columns.set(column, (counts ?? new Map()).set(conversion, first));
    }
  };

  notes(): string[] {
    const notes = [...this.#columns].flatMap(([column, counts]) => {
      return Array.from(counts, ([conversion, { count, example }]) => {
        const values = count === 1 ? `1 value, ${example}` : `${count} values such as ${example}`;
        const text = conversionTexts[conversion].replace("COLUMN", () => column);
        return `${column === "" ? "" : `${column}: `}${values}: ${text}`;
      });
    });
    const others = `… and ${pluralize(this.#others, "more converted values")}`;
    return this.#others === 0 ? notes : [...notes, others];
  }
}

/** Formats a cell for a message: truncated, on one line, and with control characters escaped. */
export function formatCellForMessage(cell: string): string {
  const isLong = cell.length > SHOWN_CHARACTERS_MAX;
  const text = isLong ? `${cell.slice(0, SHOWN_CHARACTERS_MAX)}…` : cell;
  return /^\s|\s$|\p{Cc}/u.test(text) ? JSON.stringify(text) : text;
}
