/** Chooses the column types of a table whose rows become points; see reading-profile.ts. */
import type { ColumnProfile } from "./column-profile.ts";
import { identifierNames, inferCsvColumns } from "./column-types.ts";
import type { CsvColumn } from "./csv-columns.ts";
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
    const { units, words, hasReadings } = reading;
    if (units.length + words === 0 || timeNames.test(name)) return undefined;
    if (types.has(name)) return valueTypes.includes(types.get(name)) ? reading : undefined;
    if (!hasReadings || identifierNames.test(name)) return undefined;
    // The next file may have fractions, which an integer field would refuse.
    if (units.length === 1) types.set(name, "float");
    return reading;
  });
  const bare = profiles.map((profile, at) => found[at]?.bare ?? profile);
  return inferCsvColumns(names, bare, { ...options, types }).map((column, at) => {
    const { name, type } = column;
    const { units = [], words = 0 } = found[at] ?? {};
    if (units.length > 1 && !types.has(name)) {
      const reason = `it has different units, such as ${units.join(" and ")}`;
      return { ...column, type: "text", label: "text", isMeasured: true, reason };
    }
    const field = `${name}_text`;
    const hasWords = words > 0 && type !== "text" && options.named?.includes(name) !== true;
    const wordField = hasWords && !names.includes(field) ? field : undefined;
    return { ...column, unit: units.length === 1 ? units[0] : undefined, wordField };
  });
}
