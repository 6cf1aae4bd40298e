/**
 * The terms of a text, as version 3 of MongoDB's text indexes finds them: split at delimiters,
 * without stop words, folded to lower case, stemmed, and without diacritics.
 */
import { getOrCreate } from "../../../base/maps.ts";
import { stemmers } from "../search-packages.ts";
import type { Stemmer } from "../search-packages.ts";
import { stopWords } from "./stop-words.ts";

/** Increase it when any text gets other terms: stored entries are then built again. */
export const WORDS_VERSION = 1;

export interface Sensitivity {
  readonly isCaseSensitive: boolean;
  readonly isDiacriticSensitive: boolean;
}

/** That of index entries. */
export const insensitive: Sensitivity = { isCaseSensitive: false, isDiacriticSensitive: false };

const languagesByCode: Readonly<Record<string, string>> = {
  da: "danish",
  de: "german",
  en: "english",
  es: "spanish",
  fi: "finnish",
  fr: "french",
  hu: "hungarian",
  it: "italian",
  nb: "norwegian",
  nl: "dutch",
  pt: "portuguese",
  ro: "romanian",
  ru: "russian",
  sv: "swedish",
  tr: "turkish",
};

const languages: ReadonlyMap<string, string> = new Map([
  ...Object.entries(languagesByCode),
  ...["none", ...Object.values(languagesByCode)].map((name) => [name, name] as const),
]);

export function isLanguage(name: string): boolean {
  return languages.has(name.toLowerCase());
}

const inWord = String.raw`[^\p{Dash}\p{Pattern_Syntax}\p{QMark}\p{Term}\p{White_Space}\xad\u30fb]`;
const diacritics = String.raw`(?![\0-\x7f])\p{Diacritic}`;
const beyondAscii = /[^\0-\x7f]/;

/** Letters that case folding changes although they are in lower case. */
const foldedLetters: Readonly<Record<string, string>> = { µ: "μ", ſ: "s", ς: "σ" };

/** Words whose terms are cached, in all languages: a few thousand are most of a language. */
const CACHED_MAX = 50_000;
/** A longer part of a text would keep all of it in memory. */
const CACHED_LENGTH_MAX = 12;
/** Stemmers take quadratic time for some long words. */
const STEMMED_LENGTH_MAX = 256;

const allRules = new Map<string, WordRules>();
let cachedCount = 0;

export class WordRules {
  readonly #sensitivity: Sensitivity;
  readonly #isTurkish: boolean;
  readonly #words: RegExp;
  readonly #diacritics = new RegExp(diacritics, "gu");
  readonly #stopWords: ReadonlySet<string>;
  readonly #stem: Stemmer | undefined;
  readonly #cache = new Map<string, string>();

  private constructor(language: string, sensitivity: Sensitivity) {
    this.#sensitivity = sensitivity;
    this.#isTurkish = language === "turkish";
    // Only English words contain apostrophes.
    this.#words = new RegExp(`[${inWord}${language === "english" ? "'" : ""}]+`, "gv");
    this.#stopWords = new Set(stopWords[language]?.trim().split(/\s+/));
    this.#stem = stemmers[language]?.();
  }

  /** An unknown language has neither stop words nor stems. */
  static of(name: string, sensitivity: Sensitivity): WordRules {
    const language = languages.get(name.toLowerCase()) ?? "none";
    const key = `${language} ${sensitivity.isCaseSensitive} ${sensitivity.isDiacriticSensitive}`;
    return getOrCreate(allRules, key, () => new WordRules(language, sensitivity));
  }

  /** In the order of the words. */
  termsOf(text: string): readonly string[] {
    const terms: string[] = [];
    for (const word of text.match(this.#words) ?? []) {
      const term = this.#cache.get(word) ?? this.#remember(word, this.#termOf(word));
      if (term !== "") terms.push(term);
    }
    return terms;
  }

  /** The form in which phrases and texts are compared. */
  plainText(text: string): string {
    return this.#unaccented(this.#sensitivity.isCaseSensitive ? text : this.#lowerCase(text));
  }

  /** Empty for a stop word. */
  #termOf(word: string): string {
    const lower = this.#lowerCase(word);
    if (this.#stopWords.has(lower)) return "";
    const cased = this.#sensitivity.isCaseSensitive ? word : lower;
    const stem = word.length > STEMMED_LENGTH_MAX ? undefined : this.#stem?.(cased);
    return this.#unaccented(stem ?? cased);
  }

  #remember(word: string, term: string): string {
    if (word.length > CACHED_LENGTH_MAX) return term;
    if (++cachedCount > CACHED_MAX) {
      for (const rules of allRules.values()) rules.#cache.clear();
      cachedCount = 0;
    }
    this.#cache.set(word, term);
    return term;
  }

  #lowerCase(text: string): string {
    const own = this.#isTurkish ? text.replaceAll("I", "ı").replaceAll("İ", "i") : text;
    const lower = own.toLowerCase();
    if (!beyondAscii.test(lower)) return lower;
    return lower.replaceAll(/[µſς]/g, (letter) => foldedLetters[letter] as string);
  }

  #unaccented(text: string): string {
    if (this.#sensitivity.isDiacriticSensitive || !beyondAscii.test(text)) return text;
    return text.normalize("NFD").replaceAll(this.#diacritics, "").normalize("NFC");
  }
}
