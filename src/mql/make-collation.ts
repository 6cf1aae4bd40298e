/**
 * Validates collation documents such as {locale: "en", strength: 2} and builds their collations.
 */
import { Double, isNumeric, typeNameOfValue } from "../bson/types.ts";
import type { BsonDocument, BsonValue } from "../bson/types.ts";
import { createCollationFunctions } from "./collation-equality.ts";
import { collationLevels } from "./collation-order.ts";
import type { CollationOptions } from "./collation-order.ts";
import type { Collation } from "./collation.ts";
import { invalidEnumValueError, mqlError } from "./mql-error.ts";
import { formatValueForError } from "./format-value-for-error.ts";
import { isWholeNumber, truncateToInt64 } from "./whole-number.ts";

/**
 * The ICU version that MongoDB reports. Clients compare it with the version in their own
 * collations.
 */
const VERSION = "57.1";

/**
 * The maximum number of cached collations. They are cached because their tables are slow to build.
 */
const CACHED_MAX = 64;
const collationCache = new Map<string, Collation>();

/** Returns undefined for the "simple" locale, which compares strings by their bytes. */
export function makeCollation(spec: BsonDocument): Collation | undefined {
  const locale = checkFields(spec).get("locale");
  if (locale === "simple") {
    if (spec.size === 1) return undefined;
    const text = "If locale is 'simple', no other fields should be present in:";
    throw mqlError("FailedToParse", `${text} ${formatValueForError(spec)}`);
  }
  const tag = tagOf(locale as string);
  if (tag === undefined) {
    throw mqlError("BadValue", `Field 'locale' is invalid in: ${formatValueForError(spec)}`);
  }
  const options = allOptions(spec, tag);
  const name = JSON.stringify(options);
  const known = collationCache.get(name);
  if (known !== undefined) return known;
  const collation = collationOf(options, tag);
  if (collationCache.size >= CACHED_MAX)
    collationCache.delete(collationCache.keys().next().value as string);
  collationCache.set(name, collation);
  return collation;
}

const fieldTypes: ReadonlyMap<string, string> = new Map([
  ["locale", "string"],
  ["caseLevel", "bool"],
  ["caseFirst", "string"],
  ["strength", "number"],
  ["numericOrdering", "bool"],
  ["alternate", "string"],
  ["maxVariable", "string"],
  ["normalization", "bool"],
  ["backwards", "bool"],
  ["version", "string"],
]);

function checkFields(spec: BsonDocument): BsonDocument {
  for (const [name, value] of spec) {
    const type = fieldTypes.get(name);
    if (type === undefined) {
      throw mqlError(40415, `BSON field 'collation.${name}' is an unknown field.`);
    }
    const isRight = type === "number" ? isNumeric(value) : typeNameOfValue(value) === type;
    if (isRight) continue;
    const expected = type === "number" ? "types '[long, int, decimal, double']" : `type '${type}'`;
    const wrong = `is the wrong type '${typeNameOfValue(value)}', expected ${expected}`;
    throw mqlError("TypeMismatch", `BSON field 'collation.${name}' ${wrong}`);
  }
  if (spec.has("locale")) return spec;
  throw mqlError(40414, "BSON field 'collation.locale' is missing but a required field");
}

/**
 * Intl's shorter names for some collation variants, such as the one in "de@collation=phonebook".
 */
const variantTags: Readonly<Record<string, string>> = {
  phonebook: "phonebk",
  traditional: "trad",
  dictionary: "dict",
};

/**
 * Converts a locale to an Intl tag such as "de-AT-u-co-phonebk". Returns undefined if the locale is
 * unknown.
 */
function tagOf(locale: string): string | undefined {
  const match = /^([a-z]{2,3}(?:_[A-Za-z]+)*)(?:@collation=([a-z]+))?$/.exec(locale);
  if (match === null) return undefined;
  const [, name = "", variant] = match;
  const tag = name.replaceAll("_", "-");
  try {
    const { region } = new Intl.Locale(tag);
    const regions = new Intl.DisplayNames("en", { type: "region", fallback: "none" });
    if (region !== undefined && regions.of(region) === undefined) return undefined;
    if (Intl.Collator.supportedLocalesOf(tag).length === 0) return undefined;
    if (variant === undefined || variant === "search") return tag;
    const type = variantTags[variant] ?? variant;
    const full = `${tag}-u-co-${type}`;
    return new Intl.Collator(full).resolvedOptions().collation === type ? full : undefined;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Returns the options with defaults filled in. Some defaults depend on the locale. */
function allOptions(
  spec: BsonDocument,
  tag: string,
): CollationOptions & { normalization: boolean } {
  const own = new Intl.Collator(tag).resolvedOptions() as {
    caseFirst?: string;
    ignorePunctuation: boolean;
  };
  const isSet = (name: string, byDefault: boolean) => (spec.get(name) ?? byDefault) === true;
  const caseFirst = own.caseFirst === "upper" ? "upper" : "off";
  const alternate = own.ignorePunctuation ? "shifted" : "non-ignorable";
  return {
    locale: spec.get("locale") as string,
    caseLevel: isSet("caseLevel", false),
    caseFirst: choice(spec, "caseFirst", [caseFirst, "upper", "lower", "off"]),
    strength: strengthOf(spec.get("strength")),
    numericOrdering: isSet("numericOrdering", false),
    alternate: choice(spec, "alternate", [alternate, "non-ignorable", "shifted"]),
    maxVariable: choice(spec, "maxVariable", ["punct", "space"]),
    normalization: isSet("normalization", false),
    backwards: isSet("backwards", tag === "fr-CA"),
  };
}

/** Reads an option that must be one of `choices`. The first choice is the default. */
function choice<T extends string>(spec: BsonDocument, name: string, choices: readonly T[]): T {
  const value = spec.get(name) ?? (choices[0] as T);
  const found = choices.find((each) => each === value);
  if (found === undefined) throw notValid(name, value);
  return found;
}

function notValid(name: string, value: BsonValue): Error {
  const shown = typeof value === "string" ? value : formatValueForError(value);
  return invalidEnumValueError(`collation.${name}`, shown);
}

const STRENGTH = 3;

function strengthOf(value: BsonValue = STRENGTH): number {
  const strength = isWholeNumber(value) ? Number(truncateToInt64(value)) : 0;
  if (strength >= 1 && strength <= 5) return strength;
  throw notValid("strength", value instanceof Double ? value.value : value);
}

function collationOf(
  options: CollationOptions & { normalization: boolean },
  tag: string,
): Collation {
  // fr-CA always compares accents backwards, so plain French is used when `backwards` is off.
  const order = tag === "fr-CA" && !options.backwards ? "fr" : tag;
  const levels = collationLevels(options, order);
  const { normalization, backwards, ...others } = options;
  return {
    ...createCollationFunctions(levels, options.strength),
    options: new Map<string, BsonValue>([
      ...Object.entries(others),
      ["normalization", normalization],
      ["backwards", backwards],
      ["version", VERSION],
    ]),
  };
}
