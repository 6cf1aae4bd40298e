/**
 * Compares strings under a collation with Intl.Collator, which supports three of MongoDB's five
 * strengths. Other combinations of options use a sequence of collators, in which the first
 * difference decides.
 */
import type { StringComparator } from "../bson/compare.ts";
import { compareUtf8 } from "../bson/compare.ts";
import { createTransitiveComparator } from "./collation-collator.ts";

/** The options of a collation, with defaults filled in. */
export interface CollationOptions {
  readonly locale: string;
  readonly caseLevel: boolean;
  readonly caseFirst: "upper" | "lower" | "off";
  readonly strength: number;
  readonly numericOrdering: boolean;
  readonly alternate: "non-ignorable" | "shifted";
  readonly maxVariable: "punct" | "space";
  readonly backwards: boolean;
}

export type Sensitivity = "base" | "accent" | "case" | "variant";

/** One comparison level of a collation. Strings are equal if they are equal at every level. */
export interface CollationLevel {
  readonly locale: string;
  readonly options: Intl.CollatorOptions & { readonly sensitivity: Sensitivity };
  /** Whether spaces are removed before a string is passed to the collator. */
  readonly hidesSpace: boolean;
}

/** The sensitivities that each strength requires, most significant first. */
const sensitivities: Readonly<
  Record<number, readonly [plain: Sensitivity[], cased: Sensitivity[]]>
> = {
  1: [["base"], ["case"]],
  2: [["accent"], ["accent", "case"]],
  3: [["variant"], ["accent", "case", "variant"]],
};

const caseFirsts = { upper: "upper", lower: "lower", off: "false" } as const;

/**
 * Returns the comparison levels of a collation. `tag` is the locale in Intl's notation. The final
 * tie-break of strength 5 is not included.
 */
export function collationLevels(options: CollationOptions, tag: string): readonly CollationLevel[] {
  const { strength, caseLevel, alternate, backwards, numericOrdering: numeric } = options;
  const isShifted = alternate === "shifted";
  const caseFirst = caseFirsts[options.caseFirst];
  /** If `isOpen` is true, spaces and punctuation are significant. */
  const level = (sensitivity: Sensitivity, isOpen = !isShifted, locale = tag): CollationLevel => {
    const hidesSpace = !isOpen && options.maxVariable === "space";
    const ignorePunctuation = !isOpen && !hidesSpace;
    return { locale, options: { sensitivity, numeric, caseFirst, ignorePunctuation }, hidesSpace };
  };
  const [plain, cased] = sensitivities[Math.min(strength, 3)] as [Sensitivity[], Sensitivity[]];
  const levels = (caseLevel ? cased : plain).map((sensitivity) => level(sensitivity));
  if (backwards && strength > 1 && tag !== BACKWARDS) {
    // Intl has no `backwards` option, but Canadian French compares accents from right to left.
    levels.unshift(level("base"), level("accent", !isShifted, BACKWARDS));
  }
  if (strength > 3 && isShifted) levels.push(level("variant", true));
  return levels;
}

const BACKWARDS = "fr-CA";

/**
 * Returns the comparison function of a level. If the level hides spaces, the caller must remove
 * them first.
 */
export function comparatorForLevel({ locale, options }: CollationLevel): StringComparator {
  return createTransitiveComparator(locale, options);
}

/** Removes whitespace and any combining marks attached to it. */
export function stripWhitespace(text: string): string {
  return text.replaceAll(/\s\p{M}*/gu, "");
}

/** Returns a comparison function that is decided by the first level at which two strings differ. */
export function createMultiLevelComparator(levels: readonly CollationLevel[]): StringComparator {
  const [level, ...others] = levels;
  if (level === undefined) return compareUtf8;
  const compare = comparatorForLevel(level);
  const first: StringComparator = level.hidesSpace
    ? (a, b) => compare(stripWhitespace(a), stripWhitespace(b))
    : compare;
  if (others.length === 0) return first;
  const rest = createMultiLevelComparator(others);
  return (a, b) => first(a, b) || rest(a, b);
}
