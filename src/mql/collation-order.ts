/**
 * Comparing texts by a collation with Intl.Collator, which knows three of MongoDB's five strengths.
 * The other combinations are several collators in a row: the first difference decides.
 */
import type { CompareText } from "../bson/compare.ts";
import { compareUtf8 } from "../bson/compare.ts";
import { consistentCompare } from "./collation-collator.ts";

/** The options of a collation, with all defaults. */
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

/** One comparison of a collation. Texts are equal if they are to all of them. */
export interface CollationLevel {
  readonly locale: string;
  readonly options: Intl.CollatorOptions & { readonly sensitivity: Sensitivity };
  /** Spaces are removed before the collator gets a text. */
  readonly hidesSpace: boolean;
}

/** What each strength asks for, beginning with what counts most. */
const sensitivities: Readonly<
  Record<number, readonly [plain: Sensitivity[], cased: Sensitivity[]]>
> = {
  1: [["base"], ["case"]],
  2: [["accent"], ["accent", "case"]],
  3: [["variant"], ["accent", "case", "variant"]],
};

const caseFirsts = { upper: "upper", lower: "lower", off: "false" } as const;

/** `tag` is the locale as Intl has it. The last step of strength 5 is not a level. */
export function collationLevels(options: CollationOptions, tag: string): readonly CollationLevel[] {
  const { strength, caseLevel, alternate, backwards, numericOrdering: numeric } = options;
  const isShifted = alternate === "shifted";
  const caseFirst = caseFirsts[options.caseFirst];
  /** `isOpen`: spaces and punctuation count. */
  const level = (sensitivity: Sensitivity, isOpen = !isShifted, locale = tag): CollationLevel => {
    const hidesSpace = !isOpen && options.maxVariable === "space";
    const ignorePunctuation = !isOpen && !hidesSpace;
    return { locale, options: { sensitivity, numeric, caseFirst, ignorePunctuation }, hidesSpace };
  };
  const [plain, cased] = sensitivities[Math.min(strength, 3)] as [Sensitivity[], Sensitivity[]];
  const levels = (caseLevel ? cased : plain).map((sensitivity) => level(sensitivity));
  if (backwards && strength > 1 && tag !== BACKWARDS) {
    // Intl has no such option, but a locale whose accents count from the end.
    levels.unshift(level("base"), level("accent", !isShifted, BACKWARDS));
  }
  if (strength > 3 && isShifted) levels.push(level("variant", true));
  return levels;
}

const BACKWARDS = "fr-CA";

/** The comparison of a level, for texts that are without spaces if it hides them. */
export function collatorOf({ locale, options }: CollationLevel): CompareText {
  return consistentCompare(locale, options);
}

/** With the accents on the spaces. */
export function withoutSpace(text: string): string {
  return text.replaceAll(/\s\p{M}*/gu, "");
}

/** The first difference. */
export function compareLevels(levels: readonly CollationLevel[]): CompareText {
  const [level, ...others] = levels;
  if (level === undefined) return compareUtf8;
  const compare = collatorOf(level);
  const first: CompareText = level.hidesSpace
    ? (a, b) => compare(withoutSpace(a), withoutSpace(b))
    : compare;
  if (others.length === 0) return first;
  const rest = compareLevels(others);
  return (a, b) => first(a, b) || rest(a, b);
}
