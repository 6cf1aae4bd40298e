/**
 * Recognizes a column of readings that plain type inference would leave as text: numbers with a
 * unit (`21.5 °C`), and values among words such as `unavailable`. As a tag, such a column would
 * create a series for each value.
 */
import { parseLocaleNeutralCell } from "./cell-values.ts";
import { ColumnProfile } from "./column-profile.ts";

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

/** Returns true for text without digits that is neither a value nor a missing-value marker. */
export function isWord(cell: string): boolean {
  return !/\d/.test(cell) && parseLocaleNeutralCell(cell) === undefined;
}

export class ReadingProfile {
  /** The profile of the column without its units and words. */
  readonly bare = new ColumnProfile();
  words = 0;
  /** The first two different units. */
  readonly #units: string[] = [];
  #hasPlain = false;
  #areWordsStates = true;
  #areUnitsKnown = true;
  #areUnitsSpaced = true;

  add(cell: string, line: number): void {
    if (isWord(cell)) {
      this.words++;
      this.#areWordsStates &&= noReading.test(cell);
      return;
    }
    // One cell that is no reading decides the matter.
    if (this.bare.texts > 0 || this.bare.traits.date !== undefined) return;
    const found = parseQuantity(cell);
    this.bare.add(found?.number ?? cell, line);
    if (found === undefined) return void (this.#hasPlain ||= /\d/.test(cell));
    const { unit, isSpaced } = found;
    if (this.#units.length < 2 && !this.#units.includes(unit)) this.#units.push(unit);
    this.#areUnitsKnown &&= knownUnit.test(unit) || (isSpaced && unit.length === 1);
    this.#areUnitsSpaced &&= isSpaced;
  }

  /** Up to two units. Numbers without one count as different, because 900 is less than 1.2k. */
  get units(): readonly string[] {
    return this.#hasPlain && this.#units.length === 1 ? [...this.#units, "none"] : this.#units;
  }

  /** Whether the cells are numbers or booleans, apart from their units and some words. */
  get hasReadings(): boolean {
    const { traits, numbers, texts, values } = this.bare;
    if (texts > 0 || values === 0 || (traits.date ?? traits.JSON ?? traits.ObjectId)) return false;
    const hasFractions = (numbers["."].fraction ?? numbers[","].fraction) !== undefined;
    if (hasFractions) return true;
    if (this.words > values && !this.#areWordsStates) return false;
    return this.#areUnitsKnown || (this.#areUnitsSpaced && this.units.length === 1);
  }
}
