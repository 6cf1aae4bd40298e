/**
 * Implements $text. A document matches if it contains any of the words, all of the "phrases" and
 * none of the -negated words. Its score is the sum, over its fields and the matching words, of
 *
 *   (1 + 1/2 + 1/4 + …, one term per occurrence) * (1/2 + occurrences / (2 * words in the field))
 *
 * times the weight of the field, plus 10% if the field consists of only that word.
 */
import { typeNameOfValue } from "../../../bson/types.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import type { MongoCodeName } from "../../mql-error.ts";
import type { TextIndex, IndexedText } from "./text-index.ts";
import { textIndexSensitivity, isTextSearchLanguage, TermExtractor } from "./words.ts";
import type { TextSensitivity } from "./words.ts";

export interface TextSearch {
  /** The index terms to look up. Every matching document has at least one of them. */
  readonly terms: ReadonlySet<string>;
  matches(document: Buffer): boolean;
  score(document: Buffer): number;
}

export function compileTextSearch(search: BsonDocument, index: TextIndex | undefined): TextSearch {
  const { text, language: given, sensitivity } = parseSearch(search);
  if (index === undefined) throw refuse("text index required for $text query", "IndexNotFound");
  const language = given || index.language;
  const query = parseQuery(text, language, sensitivity);
  const isSensitive = sensitivity.isCaseSensitive || sensitivity.isDiacriticSensitive;
  const terms = (isSensitive ? parseQuery(text, language, textIndexSensitivity) : query).wanted;
  return {
    terms,
    matches: (document) => {
      const texts = index.textsOf(document);
      // Stemming can depend on case and diacritics, so a sensitive search also requires a term
      // under which the index would find the document.
      return isFound(texts, query) && (!isSensitive || texts.some((own) => hasTerm(own, terms)));
    },
    score: (document) => {
      let score = 0;
      for (const own of index.textsOf(document)) score += own.weight * scoreOf(own, terms);
      return score;
    },
  };
}

function refuse(text: string, code: MongoCodeName = "BadValue"): Error {
  return mqlError(code, text, { details: { operator: "$text" } });
}

const argumentTypes: Readonly<Record<string, string>> = {
  $search: "string",
  $language: "string",
  $caseSensitive: "bool",
  $diacriticSensitive: "bool",
};

interface ParsedSearch {
  readonly text: string;
  /** The language of the query, or "" for the default language of the index. */
  readonly language: string;
  readonly sensitivity: TextSensitivity;
}

function parseSearch(search: BsonDocument): ParsedSearch {
  for (const [name, value] of search) {
    const type = argumentTypes[name];
    if (type === undefined) throw refuse("extra fields in $text");
    const found = typeNameOfValue(value);
    if (found === type) continue;
    throw refuse(`"${name}" had the wrong type. Expected ${type}, found ${found}`, "TypeMismatch");
  }
  const text = search.get("$search");
  if (text === undefined) throw refuse('Missing expected field "$search"', "NoSuchKey");
  const language = String(search.get("$language") ?? "");
  if (language !== "" && !isTextSearchLanguage(language)) {
    throw refuse(`unsupported language: "${language}" for text index version 3`);
  }
  const sensitivity = {
    isCaseSensitive: search.get("$caseSensitive") === true,
    isDiacriticSensitive: search.get("$diacriticSensitive") === true,
  };
  return { text: text as string, language, sensitivity };
}

interface TextQuery {
  readonly sensitivity: TextSensitivity;
  readonly wanted: Set<string>;
  readonly unwanted: Set<string>;
  readonly phrases: string[];
  readonly unwantedPhrases: string[];
}

/**
 * Matches one token: whitespace, a minus, a phrase (whose closing quote may be missing) or a run of
 * other characters.
 */
const tokens = /(\s+)|(-)|"([^"]*)("?)|[^\s"-]+/gu;

/**
 * Parses a search string. A minus after whitespace negates everything up to the next whitespace or
 * the end of a phrase.
 */
function parseQuery(text: string, language: string, sensitivity: TextSensitivity): TextQuery {
  const rules = TermExtractor.of(language, sensitivity);
  const query: TextQuery = {
    sensitivity,
    wanted: new Set(),
    unwanted: new Set(),
    phrases: [],
    unwantedPhrases: [],
  };
  let isNegated = false;
  let isAfterSpace = true;
  for (const [token, space, minus, phrase, closingQuote] of text.matchAll(tokens)) {
    if (space !== undefined) isNegated = false;
    else if (minus !== undefined) isNegated ||= isAfterSpace;
    else if (phrase === undefined) {
      for (const term of rules.termsOf(token)) query[isNegated ? "unwanted" : "wanted"].add(term);
    } else {
      if (!isNegated) for (const term of rules.termsOf(phrase)) query.wanted.add(term);
      if (closingQuote !== "") query[isNegated ? "unwantedPhrases" : "phrases"].push(phrase);
      isNegated = false;
    }
    isAfterSpace = space !== undefined;
  }
  return query;
}

function isFound(texts: readonly IndexedText[], query: TextQuery): boolean {
  const { sensitivity, wanted, unwanted, phrases, unwantedPhrases } = query;
  let hasWanted = false;
  for (const { text, language } of texts) {
    if (hasWanted && unwanted.size === 0) break;
    for (const term of TermExtractor.of(language, sensitivity).termsOf(text)) {
      if (unwanted.has(term)) return false;
      hasWanted ||= wanted.has(term);
    }
  }
  if (!hasWanted || phrases.length + unwantedPhrases.length === 0) return hasWanted;
  const plain = texts.map(({ text, language }) => {
    const rules = TermExtractor.of(language, sensitivity);
    return { rules, text: rules.normalize(text) };
  });
  const isThere = (phrase: string): boolean => {
    return plain.some(({ rules, text }) => text.includes(rules.normalize(phrase)));
  };
  return phrases.every(isThere) && !unwantedPhrases.some(isThere);
}

function hasTerm({ text, language }: IndexedText, terms: ReadonlySet<string>): boolean {
  return TermExtractor.of(language, textIndexSensitivity)
    .termsOf(text)
    .some((term) => terms.has(term));
}

function scoreOf({ text, language }: IndexedText, wanted: ReadonlySet<string>): number {
  const terms = TermExtractor.of(language, textIndexSensitivity).termsOf(text);
  const counts = new Map<string, number>();
  for (const term of terms) if (wanted.has(term)) counts.set(term, (counts.get(term) ?? 0) + 1);
  let score = 0;
  for (const [term, count] of counts) {
    const times = 2 - 2 ** (1 - count);
    const isAll = text.length === term.length && asciiLowerCase(text) === term;
    score += times * (0.5 + count / (2 * terms.length)) * (isAll ? 1.1 : 1);
  }
  return score;
}

function asciiLowerCase(text: string): string {
  return text.replaceAll(/[A-Z]+/g, (capitals) => capitals.toLowerCase());
}
