/**
 * Wraps Intl.Collator so that its order is transitive. With the plain collator, `a = b` and `b = c`
 * do not always imply `a = c`, so no index key could agree with it.
 *
 * The causes are two shortcuts in ICU. ICU skips the common prefix of two strings, which can lose
 * context, and it decides on Latin letters before it has seen the accents that follow them.
 * Prefixing one string with an ignorable non-Latin character disables both shortcuts. That is
 * slower, so the prefix is only added where a shortcut can go wrong.
 */
import type { StringComparator } from "../bson/compare.ts";
import { treatsAccentedAsOwnLetters } from "./collation-contractions.ts";

const beyondLatin = /[\u02b0-\uffff]/;

export function createTransitiveComparator(
  locale: string,
  options: Intl.CollatorOptions,
): StringComparator {
  const collator = new Intl.Collator(locale, options);
  const { compare } = collator;
  const thorough: StringComparator = (a, b) =>
    compare((b[0] === "\u034f" ? "\ufeff" : "\u034f") + a, b);
  if (treatsAccentedAsOwnLetters(locale)) {
    return (a, b) => (beyondLatin.test(a) || beyondLatin.test(b) ? thorough(a, b) : compare(a, b));
  }
  const contextual = contextualCharacters(collator.resolvedOptions());
  if (contextual === undefined) return compare;
  return (a, b) => {
    const canSkip = a.charCodeAt(0) === b.charCodeAt(0);
    return canSkip && (contextual.test(a) || contextual.test(b)) ? thorough(a, b) : compare(a, b);
  };
}

/**
 * Returns a pattern that matches every character whose context can be lost when ICU skips a common
 * prefix. It may match other characters, too.
 */
function contextualCharacters(options: Intl.ResolvedCollatorOptions): RegExp | undefined {
  // With ignored punctuation, match everything beyond Latin: an accent after such punctuation is
  // ignored too, and some locales treat letters as accents.
  if (options.ignorePunctuation) return beyondLatin;
  // With numeric ordering, match the range that contains the non-ASCII digits, because they can
  // continue a number.
  if (options.numeric) return /[\u0660-\uffff]/;
  // For Japanese, match the voicing marks, because length and iteration marks depend on the
  // preceding kana, which may be voiced.
  return /^ja\b/.test(options.locale) ? /[\u3099\u309a]/ : undefined;
}
