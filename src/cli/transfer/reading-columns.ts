/** Chooses the column types of a table whose rows become points; see reading-profile.ts. */
import { identifierNames, isLabelName } from "./column-names.ts";
import type { ColumnProfile } from "./column-profile.ts";
import { inferCsvColumns } from "./column-types.ts";
import { booleanWords } from "./csv-columns.ts";
import type { CsvColumn } from "./csv-columns.ts";
import { kindOfReading } from "./reading-profile.ts";
import type { ReadingProfile } from "./reading-profile.ts";
import { timeNames } from "./row-times.ts";

type Options = Parameters<typeof inferCsvColumns>[2] & {
  /** The columns that flags name. Their cells are refused if they are words. */
  readonly named?: readonly string[];
};

interface Profiles {
  readonly profiles: readonly ColumnProfile[];
  readonly readings: readonly ReadingProfile[];
}

const valueTypes: readonly unknown[] = ["float", "integer", "unsigned", "boolean"];

export function inferReadingColumns(
  names: readonly string[],
  { profiles, readings }: Profiles,
  options: Options,
): CsvColumn[] {
  const types = new Map(options.types);
  const found = readings.map((reading, at) => {
    const name = names[at] ?? "";
    const { units, others, hasReadings } = reading;
    if (units.length + others === 0 || timeNames.test(name)) return undefined;
    if (types.has(name)) return valueTypes.includes(types.get(name)) ? reading : undefined;
    if (options.named?.includes(name) === true) return undefined;
    // Without a free name for the other cells, the column must hold them itself.
    if (others > 0 && names.includes(`${name}_text`)) return undefined;
    if (!hasReadings || identifierNames.test(name)) return undefined;
    // The letters in 1234 AB and 12 Broadway are not units.
    if (isLabelName(name) && !reading.hasKnownUnits) return undefined;
    // The next file may have fractions, which an integer field would refuse.
    if (units.length === 1) types.set(name, "float");
    return reading;
  });
  const bare = profiles.map((profile, at) => found[at]?.bare ?? profile);
  return inferCsvColumns(names, bare, { ...options, types }).map((column, at) => {
    const { name, type } = column;
    const { units = [], others = 0 } = found[at] ?? {};
    if (units.length > 1 && !types.has(name)) {
      const reason = `it has different units, such as ${units.join(" and ")}`;
      return { ...column, type: "text", label: "text", isMeasured: true, reason };
    }
    const field = `${name}_text`;
    const hasWords = others > 0 && type !== "text" && options.named?.includes(name) !== true;
    const wordField = hasWords && !names.includes(field) ? field : undefined;
    const unit = units.length === 1 ? units[0] : undefined;
    return { ...column, unit, wordField };
  });
}

/** Returns true if a cell is no value of its column, and so belongs in the column's `wordField`. */
export function isWordIn({ type, label, unit }: CsvColumn, cell: string): boolean {
  const kind = kindOfReading(cell);
  if (kind === "missing") return false;
  if (label === "boolean") return kind !== "boolean" && !booleanWords.has(cell.toLowerCase());
  if (kind === "quantity") return unit === undefined;
  return kind === "code" ? type === "values" : kind !== "number";
}
