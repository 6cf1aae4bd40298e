/**
 * Extracts the terms of a text as version 3 of MongoDB's text indexes does: it splits at
 * delimiters, drops stop words, converts to lower case, stems, and removes diacritics.
 */
import { getOrCreate } from "../../../base/maps.ts";
import { stemmers } from "../search-packages.ts";
import type { Stemmer } from "../search-packages.ts";
import { stopWords } from "./stop-words.ts";

/**
 * The version of the term extraction. Increase it when the terms of any text change, so that stored
 * index entries are rebuilt.
 */
export const TERM_EXTRACTION_VERSION = 1;

export interface TextSensitivity {
  readonly isCaseSensitive: boolean;
  readonly isDiacriticSensitive: boolean;
}

/** The sensitivity of index entries, which ignore case and diacritics. */
export const textIndexSensitivity: TextSensitivity = {
  isCaseSensitive: false,
  isDiacriticSensitive: false,
};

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

export function isTextSearchLanguage(name: string): boolean {
  return languages.has(name.toLowerCase());
}

const inWord = String.raw`[^\p{Dash}\p{Pattern_Syntax}\p{QMark}\p{Term}\p{White_Space}\xad\u30fb]`;
const diacritics = String.raw`(?![\0-\x7f])\p{Diacritic}`;
const beyondAscii = /[^\0-\x7f]/;

/** Letters that case folding changes although they are in lower case. */
const foldedLetters: Readonly<Record<string, string>> = { µ: "μ", ſ: "s", ς: "σ" };

/**
 * The maximum number of cached words across all languages. A few thousand words cover most text in
 * a language.
 */
const CACHED_MAX = 50_000;
/**
 * The maximum length of a cached word. In V8, a longer substring would keep its whole source string
 * in memory.
 */
const CACHED_LENGTH_MAX = 12;
/** Longer words are not stemmed, because stemmers take quadratic time for some long words. */
const STEMMED_LENGTH_MAX = 256;

const allRules = new Map<string, TermExtractor>();
let cachedCount = 0;

export class TermExtractor {
  readonly #sensitivity: TextSensitivity;
  readonly #isTurkish: boolean;
  readonly #words: RegExp;
  readonly #diacritics = new RegExp(diacritics, "gu");
  readonly #stopWords: ReadonlySet<string>;
  readonly #stem: Stemmer | undefined;
  readonly #cache = new Map<string, string>();

  private constructor(language: string, sensitivity: TextSensitivity) {
    this.#sensitivity = sensitivity;
    this.#isTurkish = language === "turkish";
    // Treat an apostrophe as part of a word only in English.
    this.#words = new RegExp(`[${inWord}${language === "english" ? "'" : ""}]+`, "gv");
    this.#stopWords = new Set(stopWords[language]?.trim().split(/\s+/));
    this.#stem = stemmers[language]?.();
  }

  /**
   * Returns the shared rules for a language. An unknown language has no stop words and no stemming.
   */
  static of(name: string, sensitivity: TextSensitivity): TermExtractor {
    const language = languages.get(name.toLowerCase()) ?? "none";
    const key = `${language} ${sensitivity.isCaseSensitive} ${sensitivity.isDiacriticSensitive}`;
    return getOrCreate(allRules, key, () => new TermExtractor(language, sensitivity));
  }

  /** Returns the terms of a text in word order. */
  termsOf(text: string): readonly string[] {
    const terms: string[] = [];
    for (const word of text.match(this.#words) ?? []) {
      const term = this.#cache.get(word) ?? this.#remember(word, this.#termOf(word));
      if (term !== "") terms.push(term);
    }
    return terms;
  }

  /** Returns an offset from `from` on at which the text can be cut without changing its terms. */
  cutAfter(text: string, from: number): number {
    if (from >= text.length) return text.length;
    this.#words.lastIndex = from;
    return this.#words.test(text) ? this.#words.lastIndex : text.length;
  }

  /** Normalizes case and diacritics for phrase matching. */
  normalize(text: string): string {
    return this.#unaccented(this.#sensitivity.isCaseSensitive ? text : this.#lowerCase(text));
  }

  /** Returns the term for a word, or "" for a stop word. */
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
