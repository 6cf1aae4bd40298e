/**
 * Chooses the types of a table's columns from their profiles. A column is converted only if no cell
 * loses anything; otherwise it stays text, and the summary names the cell that prevents it.
 */
import type { TimeZone } from "../../base/time-zone.ts";
import type { DayMonthOrder } from "./cell-dates.ts";
import type { CellParseOptions } from "./cell-values.ts";
import { identifierNames, isLabelName, readingNames } from "./column-names.ts";
import type { ColumnProfile, ExampleCell } from "./column-profile.ts";
import { formatCellForMessage } from "./conversions.ts";
import type { ColumnType, CsvColumn } from "./csv-columns.ts";

export interface ColumnInferenceOptions {
  readonly decimal?: "." | "," | undefined;
  readonly dates?: DayMonthOrder | undefined;
  readonly zone?: TimeZone | undefined;
  readonly types?: ReadonlyMap<string, ColumnType> | undefined;
  /** True if the rows become time-series points, which cannot store decimals or JSON. */
  readonly isSeries?: boolean | undefined;
}

/** A cell that prevents a conversion. */
interface Obstacle {
  readonly example: ExampleCell;
  readonly problem: string;
  /** The flag that forces the conversion. */
  readonly flag: string;
}

interface Candidate {
  readonly name: string;
  readonly profile: ColumnProfile;
  readonly form: CellParseOptions;
  readonly options: ColumnInferenceOptions;
}

export function inferCsvColumns(
  names: readonly string[],
  profiles: readonly ColumnProfile[],
  options: ColumnInferenceOptions & { readonly delimiter: string },
): CsvColumn[] {
  const converted = profiles.filter(({ texts, values }) => texts < values);
  const withFractions = converted.filter((each) => {
    const mark = decimalMarkOf(each);
    return mark !== undefined && each.numbers[mark].fraction !== undefined;
  });
  const usualMark = agreed(withFractions.map(decimalMarkOf));
  return profiles.map((profile, at) => {
    const name = names[at] ?? "";
    // In a comma-separated file, assume a decimal point, unless the column has a number such as
    // "1,234", whose comma is ambiguous.
    const isPoint = options.delimiter === "," && profile.numbers["."].grouped === undefined;
    const decimal =
      options.decimal ?? decimalMarkOf(profile) ?? usualMark ?? (isPoint ? "." : undefined);
    const signsOf = ({ dateSigns }: ColumnProfile): string => [...dateSigns].sort().join("");
    const alike = converted.filter((other) => signsOf(other) === signsOf(profile));
    const dates = options.dates ?? orderOf(profile) ?? agreed(alike.map(orderOf));
    const showsOrder = orderOf(profile) !== undefined && profile.dateSigns.size === 1;
    const assumed = {
      isOrderAssumed: options.dates === undefined && !showsOrder,
      isMarkAssumed: options.decimal === undefined,
    };
    const form = { decimal, dates, zone: options.zone, ...assumed };
    return columnOf({ name, profile, form, options });
  });
}

/** Returns the common value if all defined values are equal, otherwise undefined. */
function agreed<T>(values: readonly (T | undefined)[]): T | undefined {
  const found = new Set(values.filter((value) => value !== undefined));
  return found.size === 1 ? [...found][0] : undefined;
}

/**
 * Returns the decimal mark that the column's numbers require. If they conflict, the earlier line
 * decides.
 */
function decimalMarkOf({ numbers }: ColumnProfile): "." | "," | undefined {
  return earlier([".", numbers[","].misfit], [",", numbers["."].misfit]);
}

function orderOf({ traits }: ColumnProfile): DayMonthOrder | undefined {
  return earlier(["dmy", traits.dmy], ["mdy", traits.mdy]);
}

function earlier<const T>(...choices: (readonly [T, ExampleCell | undefined])[]): T | undefined {
  const seen = choices.filter(([, example]) => example !== undefined);
  return seen.toSorted(([, a], [, b]) => (a?.line ?? 0) - (b?.line ?? 0))[0]?.[0];
}

function columnOf(candidate: Candidate): CsvColumn {
  const { name, profile, form, options } = candidate;
  const { traits, texts, values } = profile;
  const type = options.types?.get(name);
  const column = { name, form, isSeries: options.isSeries === true };
  if (type !== undefined) return { ...column, type, label: type };
  if (isUnsigned(candidate)) return { ...column, type: "unsigned", label: "unsigned" };
  const text = { ...column, type: "text", label: "text" } as const;
  const kinds = kindsOf(candidate);
  const hasOnlyNull = texts + values === 0 && traits.null !== undefined && !traits.marker;
  if (kinds.length === 0 && !hasOnlyNull) return text;
  if (texts > values || traits.code !== undefined) return text;
  if (column.isSeries && (traits.JSON ?? traits.jsonString) !== undefined) return text;
  const stray = obstacle(traits.text, `is not of type ${kinds[0]}`, typeFlag(name, kinds[0]));
  const identifier = identifierObstacle(candidate);
  const found = identifier ?? stray ?? numberObstacle(candidate) ?? dateObstacle(candidate);
  if (found === undefined) {
    const label = kinds.join(" or ") || "null";
    return { ...column, type: kinds.includes("decimal") ? "decimals" : "values", label };
  }
  const { example, problem, flag } = found;
  const reason = `${formatCellForMessage(example.cell)} in line ${example.line} ${problem}; see ${flag}`;
  const isMeasured = traits.number !== undefined && identifier === undefined;
  const isAmbiguous = isMeasured && form.decimal === undefined && !!traits.ambiguousNumber;
  return { ...text, reason, isMeasured, isAmbiguous };
}

/**
 * Returns true for a time-series column of non-negative integers, some of which are 2^63 or larger.
 */
function isUnsigned(candidate: Candidate): boolean {
  const { name, profile, options } = candidate;
  const { texts, unsigned, traits } = profile;
  if (options.isSeries !== true || unsigned === 0 || unsigned < texts) return false;
  if (identifierNames.test(name) || (traits.negative ?? traits.ambiguousNumber)) return false;
  const areIntegers = kindsOf(candidate).every((kind) => kind === "integer");
  return areIntegers && identifierObstacle(candidate) === undefined;
}

/**
 * Returns the value types in the column. JSON strings and `inf` alone do not make a column typed.
 */
function kindsOf({ profile, form, options }: Candidate): string[] {
  const { traits, numbers } = profile;
  const others = (["date", "boolean", "ObjectId", "JSON"] as const).filter((kind) => traits[kind]);
  if (traits.number === undefined) return others;
  const mark = form.decimal ?? ".";
  const { fraction, exponent, padded, grouped, beyondFloat, beyondDecimal } = numbers[mark];
  // Preserve trailing zeros only in numbers such as 1.10, which may be labels. 1,10 and 1,234.50
  // can only be quantities, so their zeros are just formatting.
  const keepsZeros = padded !== undefined && mark === "." && grouped === undefined;
  const isDecimal = (keepsZeros || beyondFloat !== undefined) && beyondDecimal === undefined;
  if (isDecimal && options.isSeries !== true) return ["decimal", ...others];
  return [(fraction ?? exponent ?? traits.infinity) === undefined ? "integer" : "float", ...others];
}

/** Finds a cell that parses as a number but is more likely an address, a code or a version. */
function identifierObstacle({ name, profile, form, options }: Candidate): Obstacle | undefined {
  const { traits } = profile;
  const found = profile.numbers[form.decimal ?? "."];
  const integer = typeFlag(name, "integer");
  const float = typeFlag(name, "float");
  if (found.fraction === undefined) {
    const isDotted = options.decimal === undefined && found.short === undefined;
    const isAmount = options.isSeries === true && found.spacedAmount && !identifierNames.test(name);
    const spaced = isAmount ? undefined : found.spaced;
    const grouped = traits.address ?? spaced ?? (isDotted ? found.dotted : undefined);
    const code = found.exponent === undefined ? traits.codeWithE : undefined;
    return obstacle(grouped ?? code, "may be an identifier", integer);
  }
  const isQuantity = form.decimal === "," || (found.grouped ?? traits.negative) !== undefined;
  if (isQuantity) return undefined;
  // A document has decimals to keep the zeros, so fewer names need to make its column text.
  const isLabel = options.isSeries === true ? isLabelName(name) : identifierNames.test(name);
  const label = isLabel ? found.padded : undefined;
  return obstacle(label, "would lose its last zero", float);
}

function numberObstacle({ name, profile, form, options }: Candidate): Obstacle | undefined {
  const { traits } = profile;
  const found = profile.numbers[form.decimal ?? "."];
  const float = typeFlag(name, "float");
  const ambiguous = form.decimal === undefined ? traits.ambiguousNumber : undefined;
  const isExact = options.isSeries !== true && found.beyondDecimal === undefined;
  // Amounts have a fixed number of decimals. A trailing zero is significant if the column mixes 1.9
  // and 1.10, or quotes "1.10". Points are usually measurements, whose zeros are only formatting,
  // so their column stays text only if different cells would become equal.
  const isQuantity = form.decimal === "," || (found.grouped ?? traits.negative) !== undefined;
  const padded = found.uneven === undefined ? found.quotedPadded : found.padded;
  const isSeries = options.isSeries === true;
  const label = isQuantity || isSeries ? undefined : padded;
  const mayBeLabels = isSeries && !isQuantity && !readingNames.test(name);
  const collision = mayBeLabels ? profile.collision : undefined;
  return (
    obstacle(found.misfit, "has another decimal mark", float) ??
    obstacle(ambiguous, "can be read in two ways", "--decimal . or --decimal ,") ??
    obstacle(isExact ? undefined : found.beyondFloat, "has more digits than a float", float) ??
    obstacle(label, "would lose its last zero", float) ??
    obstacle(collision, "differs from another cell only in trailing zeros", float)
  );
}

function dateObstacle({ name, profile: { traits }, form }: Candidate): Obstacle | undefined {
  const date = typeFlag(name, "date");
  const contrary = traits[form.dates === "dmy" ? "mdy" : "dmy"];
  const ambiguous = form.dates === undefined ? traits.ambiguousDate : undefined;
  return (
    obstacle(contrary, `is not in the order ${form.dates}`, "--dates") ??
    obstacle(traits.century, "has no century", date) ??
    obstacle(ambiguous, "can be read in two ways", "--dates dmy or --dates mdy") ??
    obstacle(traits.nanoseconds, "is more precise than a millisecond", date) ??
    obstacle(traits.version, "may be an identifier", date)
  );
}

function obstacle(
  example: ExampleCell | undefined,
  problem: string,
  flag: string,
): Obstacle | undefined {
  return example === undefined ? undefined : { example, problem, flag };
}

function typeFlag(name: string, kind = ""): string {
  return /^(?:JSON|ObjectId)$/.test(kind) ? "import ndjson" : `--types '${name}=${kind}'`;
}
