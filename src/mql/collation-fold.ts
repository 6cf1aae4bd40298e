/**
 * Folds texts for one level of a collation: texts that compare as equal become the same text.
 *
 * A text is cut into clusters, which are characters and contractions, and each cluster is replaced
 * by its units (collation-speller.ts). The collator then checks that the units are equal to the
 * text. If they are not, the clusters are searched for again, more thoroughly; if that fails too,
 * the text stands for itself.
 *
 *   a unit of one character       the character
 *   a contraction or a number     01, its characters, 02
 *   a text without units          03, the text as JSON
 *
 * Invariants: texts with the same folded text compare as equal, because of the check. The result
 * depends only on the text, never on what is remembered of other texts.
 * Folded texts are stored in indexes: a change of any result needs a new FOLD_VERSION.
 */
import type { CompareText } from "../bson/compare.ts";
import { SEPARATOR } from "./collation-characters.ts";
import { areJoined, CONTRACTION_LENGTH_MAX } from "./collation-contractions.ts";
import type { Speller } from "./collation-speller.ts";
import { codesOf, TextBuilder } from "./text-builder.ts";

/** Indexes with another version are rebuilt. Version 1 was not stored. */
export const FOLD_VERSION = 2;

export interface FoldOptions {
  readonly compare: CompareText;
  /** Compares by base letters alone. */
  readonly compareBase: CompareText;
  readonly speller: Speller;
  /** Runs of digits are numbers. */
  readonly hasNumbers: boolean;
}

interface Cluster {
  readonly text: string;
  /** These two are UTF-16 code units. */
  readonly folded: readonly number[];
  /** Its units, each followed by SEPARATOR. */
  readonly spelled: readonly number[];
  /** It has no base letter. */
  readonly isAccent: boolean;
  readonly hidesAccents: boolean;
  /** By the code of a character: the cluster that both form, or null if they form none. */
  longer: Map<number, Cluster | null> | undefined;
}

const ASCII_END = 0x80;
/** From here on most characters are ideographs, and there are too many pairs to remember. */
const IDEOGRAPHS_START = 0x3400;
/** Clusters and pairs of characters that are remembered. */
const KNOWN_MAX = 50_000;
/** Different contractions in one text. Spelling takes time, and no language has nearly as many. */
const CONTRACTIONS_MAX = 4_000;
/** Characters of a cluster: more than a number can have. */
const CLUSTER_LENGTH_MAX = 1_000;

const digits = /\p{Nd}+/uy;
const number = /^\p{Nd}+$/u;
/** What can take part in a contraction with the characters before it. */
const ahead = new RegExp(`[^]{1,${CONTRACTION_LENGTH_MAX}}\\p{M}{0,30}`, "uy");

const builders = { folded: new TextBuilder(), spelled: new TextBuilder() };

export class TextFolder {
  readonly #options: FoldOptions;
  /** Undefined: the locale has contractions of ASCII characters. */
  readonly #ascii: readonly string[] | undefined;
  readonly #characters = new Map<number, Cluster>();
  #known = 0;

  constructor(options: FoldOptions) {
    this.#options = options;
    if (hasAsciiContractions(options)) return;
    this.#ascii = Array.from({ length: ASCII_END }, (_, code) => {
      return String.fromCharCode(...this.#character(code).folded);
    });
  }

  fold(text: string): string {
    return this.#foldAscii(text) ?? this.#foldAny(text) ?? `\u0003${JSON.stringify(text)}`;
  }

  /** True only if fold() is the same for both. It is much faster, but knows ASCII alone. */
  areSameAscii(a: string, b: string): boolean {
    const ascii = this.#ascii;
    if (ascii === undefined || a.length !== b.length) return false;
    for (let at = 0; at < a.length; at++) {
      const ofA = a.charCodeAt(at);
      const ofB = b.charCodeAt(at);
      if ((ofA | ofB) >= ASCII_END) return false;
      if (ofA !== ofB && ascii[ofA] !== ascii[ofB]) return false;
    }
    return true;
  }

  #foldAny(text: string): string | undefined {
    if (canHangIcu(text)) return undefined;
    return (
      this.#checked(text, this.#clustersByPairs(text)) ??
      this.#checked(text, this.#clustersByCuts(text.normalize("NFD"))) ??
      // ICU does not always compare a text as its normal form.
      this.#checked(text, this.#clustersByCuts(text))
    );
  }

  /** No check is needed: each character is equal to its units, and none affects another one. */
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

  /** Undefined: the clusters are not those that the collator sees. */
  #checked(text: string, clusters: readonly Cluster[] | undefined): string | undefined {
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

  /** Fast, but misses a contraction whose beginning is not one, such as "c'h" in Breton. */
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

  /** Cuts wherever a separator makes no difference. */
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
      if (areJoined(own, matchAt(ahead, text, at) ?? "", this.#options.compare)) continue;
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
      this.#makeRoom();
      cluster = this.#cluster(String.fromCodePoint(code));
      this.#characters.set(code, cluster);
    }
    return cluster;
  }

  #longer(cluster: Cluster, code: number): Cluster | null {
    if (code >= IDEOGRAPHS_START || cluster.text.length >= CONTRACTION_LENGTH_MAX) return null;
    let longer = cluster.longer?.get(code);
    if (longer === undefined) {
      this.#makeRoom();
      const character = String.fromCodePoint(code);
      const isJoined = areJoined(cluster.text, character, this.#options.compare);
      longer = isJoined ? this.#cluster(cluster.text + character) : null;
      cluster.longer ??= new Map();
      cluster.longer.set(code, longer);
    }
    return longer;
  }

  #makeRoom(): void {
    if (++this.#known < KNOWN_MAX) return;
    this.#characters.clear();
    this.#known = 0;
  }

  #cluster(text: string): Cluster {
    const { speller, compareBase } = this.#options;
    const units = speller.spell(text);
    const hidesAccents = speller.hidesAccents(text);
    // The second half of "Ǌ" exists only as "🄙", whose parenthesis can hide the next accent.
    const isUsable = hidesAccents || !speller.hidesAccents(units.at(-1) ?? "");
    return {
      text,
      folded: codesOf(units.map((unit) => (isCharacter(unit) ? unit : enclosed(unit)))),
      spelled: codesOf((isUsable ? units : [text]).map((unit) => unit + SEPARATOR)),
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
      folded: codesOf(numbers.map(enclosed)),
      spelled: codesOf(numbers.map((each) => each + SEPARATOR)),
      isAccent: false,
      hidesAccents: false,
      longer: undefined,
    };
  }
}

const surrogate = /[\ud800-\udfff]/;

/**
 * ICU can read for ever in three or more accents that it has to normalize, if one is a surrogate
 * pair. An example is "и", U+0301, U+1D165, U+0344. Storing such a text must not stop the database.
 */
function canHangIcu(text: string): boolean {
  if (!surrogate.test(text)) return false;
  return (text.match(/\P{M}?\p{M}+/gu) ?? []).some((run) => {
    const normal = run.normalize("NFD");
    return normal !== run && /\p{M}{3}/u.test(normal) && [...normal].some(isMovablePair);
  });
}

/** Normalization puts all other accents that it can move before U+0345. */
function isMovablePair(character: string): boolean {
  return character.length === 2 && `\u0345${character}`.normalize("NFD").endsWith("\u0345");
}

/** Half of a surrogate pair does not count: two halves would merge in a folded text. */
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

/** ICU takes so many digits for one number. */
const DIGITS_MAX = 254;

/** The numbers in a run of ASCII digits, without leading zeros. */
function numbersIn(run: string): readonly string[] {
  const numbers: string[] = [];
  for (let at = 0; at < run.length; at += DIGITS_MAX) {
    while (run[at] === "0" && at < run.length - 1) at++;
    numbers.push(run.slice(at, at + DIGITS_MAX));
  }
  return numbers;
}

function hasAsciiContractions({ compare, hasNumbers }: FoldOptions): boolean {
  if (hasNumbers && compare("001234567890", "1234567890") !== 0) return true;
  const printable = Array.from({ length: 0x5f }, (_, at) => String.fromCharCode(0x20 + at));
  return printable.some((first) => {
    const isNumber = hasNumbers && number.test(first);
    const seconds = isNumber ? printable.filter((each) => !number.test(each)) : printable;
    const pairs = (between: string) => seconds.map((each) => first + between + each);
    return compare(pairs("").join(SEPARATOR), pairs(SEPARATOR).join(SEPARATOR)) !== 0;
  });
}
