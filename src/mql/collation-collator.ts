/**
 * An Intl.Collator whose results are a consistent order. With the plain one, `a = b` and `b = c` do
 * not always give `a = c`, so no key could agree with it.
 *
 * The causes are the two shortcuts of ICU. It skips the common beginning of two texts, and can lose
 * context there. And it decides on Latin letters before it has seen the accents that follow them.
 * An ignored character that is not Latin, in front of one text, prevents both. That takes time, so
 * it is only added where a shortcut can go wrong.
 */
import type { CompareText } from "../bson/compare.ts";
import { hasAccentedLetters } from "./collation-contractions.ts";

const beyondLatin = /[\u02b0-\uffff]/;

export function consistentCompare(locale: string, options: Intl.CollatorOptions): CompareText {
  const collator = new Intl.Collator(locale, options);
  const { compare } = collator;
  const thorough: CompareText = (a, b) => compare((b[0] === "\u034f" ? "\ufeff" : "\u034f") + a, b);
  if (hasAccentedLetters(locale)) {
    return (a, b) => (beyondLatin.test(a) || beyondLatin.test(b) ? thorough(a, b) : compare(a, b));
  }
  const contextual = contextualCharacters(collator.resolvedOptions());
  if (contextual === undefined) return compare;
  return (a, b) => {
    const canSkip = a.charCodeAt(0) === b.charCodeAt(0);
    return canSkip && (contextual.test(a) || contextual.test(b)) ? thorough(a, b) : compare(a, b);
  };
}

/** Matches at least the characters whose context the skip can lose. */
function contextualCharacters(options: Intl.ResolvedCollatorOptions): RegExp | undefined {
  // Punctuation hides the next accent, and locales make accents of letters, too.
  if (options.ignorePunctuation) return beyondLatin;
  // Digits other than those of ASCII continue a number.
  if (options.numeric) return /[\u0660-\uffff]/;
  // Marks of length and repetition depend on the kana before them, which may be voiced.
  return /^ja\b/.test(options.locale) ? /[\u3099\u309a]/ : undefined;
}
