/**
 * Recognizes a column of readings that plain type inference would leave as text: numbers with a
 * unit (`21.5 °C`), and values among other cells such as `unavailable`, `<0.1` or a date. As a tag,
 * such a column would create a series for each value.
 */
import { needsUint64, parseCellNumber, shortIntegerPattern } from "./cell-numbers.ts";
import { parseLocaleNeutralCell } from "./cell-values.ts";
import { addressPattern, ColumnProfile } from "./column-profile.ts";

const quantity =
  /^([-−]?)(\p{Sc}?)\s?([-−+]?\d(?:[\d.,']|\s\d{3})*(?:e[-+]\d+)?)(\s?)([\p{L}\p{Sc}%‰°℃℉][\p{L}%°²³/·()23]{0,11})?$/u;
/** One letter is not enough without a space: 5m and 12A are usually labels. */
const knownUnit =
  /[\p{Sc}%‰°℃℉²³/]|^(?:[kMGTmµμnh]?(?:Wh?|VA?|Pa|Hz|bar|bps)|[kKMGTP]i?B|[mµμnck][Agmls]|dBm?|pp[mb]|lx|lux|rpm|psi|mph|min|mmHg|inHg|lbs?)$/u;
const noReading = /^(?:unavailable|unknown)$/i;

export interface Quantity {
  readonly number: string;
  readonly unit: string;
  readonly isSpaced: boolean;
}

export function parseQuantity(cell: string): Quantity | undefined {
  const [, sign = "", currency = "", digits, space, suffix = ""] = quantity.exec(cell) ?? [];
  if (digits === undefined || currency + suffix === "" || /^e\d/i.test(suffix)) return undefined;
  return { number: sign + digits, unit: currency + suffix, isSpaced: space !== "" };
}

/** A `code` is a number only in a column that is declared numeric, such as 007 or +5. */
export type ReadingKind = "number" | "quantity" | "boolean" | "missing" | "code" | "text";

export function kindOfReading(cell: string): ReadingKind {
  if (shortIntegerPattern.test(cell)) return "number";
  const literal = parseLocaleNeutralCell(cell);
  if (literal !== undefined) {
    const value = "value" in literal ? literal.value : null;
    if (typeof value === "boolean") return "boolean";
    return value === null ? "missing" : typeof value === "number" ? "number" : "text";
  }
  if (addressPattern.test(cell)) return "text";
  if (parseCellNumber(cell, ".") ?? parseCellNumber(cell, ",")) return "number";
  if (needsUint64(cell)) return "number";
  if (/^[-+]?\d+(?:[.,]\d+)?(?:e[-+]?\d+)?$/i.test(cell)) return "code";
  return parseQuantity(cell) === undefined ? "text" : "quantity";
}

export class ReadingProfile {
  readonly #profiles = {
    number: new ColumnProfile(),
    quantity: new ColumnProfile(),
    boolean: new ColumnProfile(),
  };
  readonly #counts = { number: 0, quantity: 0, boolean: 0, code: 0, text: 0 };
  /** The first two different units. */
  readonly #units: string[] = [];
  /** The number of cells that only say that there is no reading. */
  #gaps = 0;
  #withDigits = 0;
  #areUnitsKnown = true;
  #areUnitsSpaced = true;

  add(cell: string, line: number): void {
    const kind = kindOfReading(cell);
    if (kind === "missing") return;
    this.#counts[kind]++;
    if (/\d/.test(cell)) this.#withDigits++;
    else if (noReading.test(cell)) this.#gaps++;
    if (kind === "text" || kind === "code") return;
    const found = kind === "quantity" ? parseQuantity(cell) : undefined;
    this.#profiles[kind].add(found?.number ?? cell, line);
    if (found === undefined) return;
    const { unit, isSpaced } = found;
    if (this.#units.length < 2 && !this.#units.includes(unit)) this.#units.push(unit);
    this.#areUnitsKnown &&= knownUnit.test(unit) || (isSpaced && unit.length === 1);
    this.#areUnitsSpaced &&= isSpaced;
  }

  /** The kind of the cells that are the column's values. */
  get kind(): "number" | "quantity" | "boolean" {
    const { number, quantity: withUnit } = this.#counts;
    if (number + withUnit === 0) return "boolean";
    return number > withUnit ? "number" : "quantity";
  }

  /** The profile of the column's values, without their units. */
  get bare(): ColumnProfile {
    return this.#profiles[this.kind];
  }

  /** The number of cells that are neither values nor missing. */
  get others(): number {
    const all = Object.values(this.#counts).reduce((sum, count) => sum + count);
    return all - this.#values;
  }

  /** Up to two units. Numbers without one count as different, because 900 is less than 1.2k. */
  get units(): readonly string[] {
    if (this.kind !== "quantity") return [];
    return this.#counts.number > 0 && this.#units.length === 1
      ? [...this.#units, "none"]
      : this.#units;
  }

  /** Whether the values have units, and all of them are common ones such as °C or kWh. */
  get hasKnownUnits(): boolean {
    return this.kind === "quantity" && this.#units.every((unit) => knownUnit.test(unit));
  }

  get #values(): number {
    return this.#counts[this.kind] + (this.kind === "quantity" ? this.#counts.number : 0);
  }

  /**
   * Whether the column is a field of numbers or booleans. Half of the cells must be values. Labels
   * rarely have fractions, so a quarter of the cells with digits is enough if a number has one.
   */
  get hasReadings(): boolean {
    const values = this.#values;
    const hasFractions = [this.#profiles.number, this.bare].some(({ numbers }) => {
      return (numbers["."].fraction ?? numbers[","].fraction) !== undefined;
    });
    if (hasFractions) return 4 * values >= this.#withDigits;
    if (values === 0 || this.#counts.code > 0 || this.others - this.#gaps > values) return false;
    if (this.kind !== "quantity") return true;
    return this.#areUnitsKnown || (this.#areUnitsSpaced && this.units.length === 1);
  }
}
