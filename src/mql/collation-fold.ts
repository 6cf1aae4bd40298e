/**
 * Folds strings for one level of a collation: strings that compare as equal get the same folded
 * form.
 *
 * A string is split into clusters, which are characters and contractions, and each cluster is
 * replaced by its collation units (collation-unit-splitter.ts). The collator then verifies that the
 * units are equal to the string. If they are not, the string is split again with a more thorough
 * method. If that fails too, the string is stored unfolded.
 *
 *   a unit of one character       the character
 *   a contraction or a number     01, its characters, 02
 *   an unfolded string            03, the string as JSON
 *
 * Invariants: strings with the same folded form compare as equal, because of the verification. The
 * result depends only on the string, never on the state of the caches. Folded forms are stored in
 * indexes, so a change to any result requires a new FOLD_ALGORITHM_VERSION.
 */
import type { StringComparator } from "../bson/compare.ts";
import { IGNORABLE_SEPARATOR } from "./collation-characters.ts";
import { isContractionPair, CONTRACTION_LENGTH_MAX } from "./collation-contractions.ts";
import type { CollationUnitSplitter } from "./collation-unit-splitter.ts";
import { codeUnitsOf, TextBuilder } from "./text-builder.ts";

/**
 * The version of the folding algorithm. Indexes with another version are rebuilt. Indexes of
 * version 1 have no stored version number. Version 2 did not fold the strings inside a key that is
 * a document or an array.
 */
export const FOLD_ALGORITHM_VERSION = 3;

export interface CollationKeyBuilderOptions {
  readonly compare: StringComparator;
  /** Compares by base letters alone. */
  readonly compareBase: StringComparator;
  readonly speller: CollationUnitSplitter;
  /** Whether runs of digits are compared as numbers. */
  readonly hasNumbers: boolean;
}

interface Cluster {
  readonly text: string;
  /** The folded form, as UTF-16 code units. */
  readonly folded: readonly number[];
  /** The collation units, each followed by IGNORABLE_SEPARATOR, as UTF-16 code units. */
  readonly spelled: readonly number[];
  /** Whether the cluster has no base letter. */
  readonly isAccent: boolean;
  readonly hidesAccents: boolean;
  /**
   * Maps the code point of a following character to the contraction that it forms with this
   * cluster, or to null if they form none.
   */
  longer: Map<number, Cluster | null> | undefined;
}

const ASCII_END = 0x80;
/**
 * From this code point up, most characters are ideographs, and there are too many pairs to cache.
 */
const IDEOGRAPHS_START = 0x3400;
/** The maximum number of cached clusters and character pairs. */
const CACHE_ENTRIES_MAX = 50_000;
/**
 * The maximum number of distinct contractions in one string. Finding their units is slow, and no
 * language has nearly this many.
 */
const CONTRACTIONS_MAX = 4_000;
/** The maximum number of characters in a cluster. It exceeds the length of the longest number. */
const CLUSTER_LENGTH_MAX = 1_000;

const digits = /\p{Nd}+/uy;
const number = /^\p{Nd}+$/u;
/** Matches the upcoming characters that could form a contraction with the preceding characters. */
const ahead = new RegExp(`[^]{1,${CONTRACTION_LENGTH_MAX}}\\p{M}{0,30}`, "uy");

const builders = { folded: new TextBuilder(), spelled: new TextBuilder() };

export class CollationKeyBuilder {
  readonly #options: CollationKeyBuilderOptions;
  /**
   * The folded form of each ASCII character, or undefined if the locale has contractions of ASCII
   * characters.
   */
  readonly #ascii: readonly string[] | undefined;
  readonly #characters = new Map<number, Cluster>();
  #cacheSize = 0;

  constructor(options: CollationKeyBuilderOptions) {
    this.#options = options;
    if (hasAsciiContractions(options)) return;
    this.#ascii = Array.from({ length: ASCII_END }, (_, code) => {
      return String.fromCharCode(...this.#character(code).folded);
    });
  }

  fold(text: string): string {
    return this.#foldAscii(text) ?? this.#foldAny(text) ?? `\u0003${JSON.stringify(text)}`;
  }

  /**
   * Returns true only if both strings have the same folded form. This is much faster than fold(),
   * but returns false for any non-ASCII string.
   */
  areSameAscii(a: string, b: string): boolean {
    const ascii = this.#ascii;
    if (ascii === undefined || a.length !== b.length) return false;
    for (let at = 0; at < a.length; at++) {
      const codeA = a.charCodeAt(at);
      const codeB = b.charCodeAt(at);
      if ((codeA | codeB) >= ASCII_END) return false;
      if (codeA !== codeB && ascii[codeA] !== ascii[codeB]) return false;
    }
    return true;
  }

  #foldAny(text: string): string | undefined {
    if (canHangIcu(text)) return undefined;
    return (
      this.#joinAndVerify(text, this.#clustersByPairs(text)) ??
      this.#joinAndVerify(text, this.#clustersByCuts(text.normalize("NFD"))) ??
      // Finally try the unnormalized text, because ICU does not always treat a text as equal to its
      // normal form.
      this.#joinAndVerify(text, this.#clustersByCuts(text))
    );
  }

  /**
   * Folds an ASCII string. No verification is needed, because each character is equal to its units
   * and does not affect its neighbours.
   */
  #foldAscii(text: string): string | undefined {
    const ascii = this.#ascii;
    if (ascii === undefined) return undefined;
    const { hasNumbers } = this.#options;
    let folded = "";
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code >= ASCII_END) return undefined;
      if (hasNumbers && isAsciiDigit(code)) {
        const start = at;
        while (isAsciiDigit(text.charCodeAt(at + 1))) at++;
        for (const each of numbersIn(text.slice(start, at + 1))) folded += enclosed(each);
      } else {
        folded += ascii[code] as string;
      }
    }
    return folded;
  }

  /**
   * Joins the folded clusters. Returns undefined if the collator does not find them equal to
   * `text`.
   */
  #joinAndVerify(text: string, clusters: readonly Cluster[] | undefined): string | undefined {
    if (clusters === undefined) return undefined;
    const { folded, spelled } = builders;
    let hidesAccents = false;
    for (const cluster of clusters) {
      if (hidesAccents && cluster.isAccent) continue;
      hidesAccents = cluster.hidesAccents;
      folded.add(cluster.folded);
      spelled.add(cluster.spelled);
    }
    const result = folded.take();
    return this.#options.compare(spelled.take(), text) === 0 ? result : undefined;
  }

  /**
   * Splits a string into clusters by testing adjacent pairs. This is fast, but misses a contraction
   * whose prefix is not a contraction, such as "c'h" in Breton.
   */
  #clustersByPairs(text: string): readonly Cluster[] | undefined {
    const clusters: Cluster[] = [];
    let contractions: Set<string> | undefined;
    let last: Cluster | undefined;
    for (let at = 0; at < text.length;) {
      const code = text.codePointAt(at) as number;
      const run = this.#options.hasNumbers ? matchAt(digits, text, at) : undefined;
      if (run !== undefined) {
        clusters.push(this.#number(run));
        last = undefined;
        at += run.length;
        continue;
      }
      at += code > 0xffff ? 2 : 1;
      const longer = last === undefined ? null : this.#longer(last, code);
      last = longer ?? this.#character(code);
      if (longer !== null) {
        contractions ??= new Set();
        if (contractions.add(longer.text).size > CONTRACTIONS_MAX) return undefined;
        clusters.pop();
      }
      clusters.push(last);
    }
    return clusters;
  }

  /**
   * Splits a string into clusters at every position where inserting IGNORABLE_SEPARATOR does not
   * change how it collates.
   */
  #clustersByCuts(text: string): readonly Cluster[] | undefined {
    const clusters: Cluster[] = [];
    const contractions = new Map<string, Cluster>();
    let start = 0;
    for (let at = 0; at < text.length;) {
      const code = text.codePointAt(at) as number;
      const length = code > 0xffff ? 2 : 1;
      at += length;
      const own = text.slice(start, at);
      if (own.length > CLUSTER_LENGTH_MAX || contractions.size > CONTRACTIONS_MAX) return undefined;
      if (isContractionPair(own, matchAt(ahead, text, at) ?? "", this.#options.compare)) continue;
      start = at;
      if (this.#options.hasNumbers && number.test(own)) {
        clusters.push(this.#number(own));
      } else if (own.length === length) {
        clusters.push(this.#character(code));
      } else {
        const cluster = contractions.get(own) ?? this.#cluster(own);
        contractions.set(own, cluster);
        clusters.push(cluster);
      }
    }
    return clusters;
  }

  #character(code: number): Cluster {
    let cluster = this.#characters.get(code);
    if (cluster === undefined) {
      this.#reserveCacheEntry();
      cluster = this.#cluster(String.fromCodePoint(code));
      this.#characters.set(code, cluster);
    }
    return cluster;
  }

  #longer(cluster: Cluster, code: number): Cluster | null {
    if (code >= IDEOGRAPHS_START || cluster.text.length >= CONTRACTION_LENGTH_MAX) return null;
    let longer = cluster.longer?.get(code);
    if (longer === undefined) {
      this.#reserveCacheEntry();
      const character = String.fromCodePoint(code);
      const isJoined = isContractionPair(cluster.text, character, this.#options.compare);
      longer = isJoined ? this.#cluster(cluster.text + character) : null;
      cluster.longer ??= new Map();
      cluster.longer.set(code, longer);
    }
    return longer;
  }

  #reserveCacheEntry(): void {
    if (++this.#cacheSize < CACHE_ENTRIES_MAX) return;
    this.#characters.clear();
    this.#cacheSize = 0;
  }

  #cluster(text: string): Cluster {
    const { speller, compareBase } = this.#options;
    const units = speller.spell(text);
    const hidesAccents = speller.hidesAccents(text);
    // Verify with the original text if its last unit, unlike the text, makes the collator ignore a
    // following accent. For example, the second half of "Ǌ" exists only as "🄙", whose parenthesis
    // can have that effect.
    const isUsable = hidesAccents || !speller.hidesAccents(units.at(-1) ?? "");
    return {
      text,
      folded: codeUnitsOf(units.map((unit) => (isCharacter(unit) ? unit : enclosed(unit)))),
      spelled: codeUnitsOf((isUsable ? units : [text]).map((unit) => unit + IGNORABLE_SEPARATOR)),
      isAccent: compareBase(text, "") === 0,
      hidesAccents,
      longer: undefined,
    };
  }

  #number(text: string): Cluster {
    const { speller } = this.#options;
    const numbers = numbersIn(text.replaceAll(/\D/gu, (digit) => speller.spell(digit).join("")));
    return {
      text,
      folded: codeUnitsOf(numbers.map(enclosed)),
      spelled: codeUnitsOf(numbers.map((each) => each + IGNORABLE_SEPARATOR)),
      isAccent: false,
      hidesAccents: false,
      longer: undefined,
    };
  }
}

const surrogate = /[\ud800-\udfff]/;

/**
 * Detects strings on which ICU can loop forever: it has to normalize three or more accents, one of
 * which is a surrogate pair. An example is "и", U+0301, U+1D165, U+0344. Storing such a string must
 * not hang the database.
 */
function canHangIcu(text: string): boolean {
  if (!surrogate.test(text)) return false;
  return (text.match(/\P{M}?\p{M}+/gu) ?? []).some((run) => {
    const normal = run.normalize("NFD");
    return normal !== run && /\p{M}{3}/u.test(normal) && [...normal].some(isMovablePair);
  });
}

/**
 * Returns whether a character is a surrogate pair that normalization can reorder. Every such accent
 * is moved before U+0345.
 */
function isMovablePair(character: string): boolean {
  return character.length === 2 && `\u0345${character}`.normalize("NFD").endsWith("\u0345");
}

/**
 * Returns whether `text` is one code point. A lone surrogate is rejected, because two of them could
 * merge in a folded string.
 */
function isCharacter(text: string): boolean {
  return /^\P{Cs}$/u.test(text);
}

function enclosed(unit: string): string {
  return `\u0001${unit}\u0002`;
}

function matchAt(sticky: RegExp, text: string, at: number): string | undefined {
  sticky.lastIndex = at;
  return sticky.exec(text)?.[0];
}

function isAsciiDigit(code: number): boolean {
  return code >= 0x30 && code <= 0x39;
}

/** The maximum number of digits that ICU treats as one number. */
const DIGITS_MAX = 254;

/** Splits a run of ASCII digits into numbers without leading zeros. */
function numbersIn(run: string): readonly string[] {
  const numbers: string[] = [];
  for (let at = 0; at < run.length; at += DIGITS_MAX) {
    while (run[at] === "0" && at < run.length - 1) at++;
    numbers.push(run.slice(at, at + DIGITS_MAX));
  }
  return numbers;
}

function hasAsciiContractions({ compare, hasNumbers }: CollationKeyBuilderOptions): boolean {
  if (hasNumbers && compare("001234567890", "1234567890") !== 0) return true;
  const printable = Array.from({ length: 0x5f }, (_, at) => String.fromCharCode(0x20 + at));
  return printable.some((first) => {
    const isNumber = hasNumbers && number.test(first);
    const seconds = isNumber ? printable.filter((each) => !number.test(each)) : printable;
    const pairs = (between: string) => seconds.map((each) => first + between + each);
    return (
      compare(
        pairs("").join(IGNORABLE_SEPARATOR),
        pairs(IGNORABLE_SEPARATOR).join(IGNORABLE_SEPARATOR),
      ) !== 0
    );
  });
}
