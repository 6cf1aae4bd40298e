/** Parses the syntax of PCRE2, except recursion, conditions, branch resets and verbs. */
import {
  anyChar,
  caseVariantsOf,
  ASCII_END,
  CharSet,
  charTestForClassEscape,
  createRangeTest,
  anyCharExceptLineFeed,
} from "./char-set.ts";
import type { CharTest } from "./char-set.ts";
import { PatternReader } from "./pattern-reader.ts";
import { invalidPatternError, someNode } from "./syntax.ts";
import type { Assertion, ParsedPattern, PatternNode } from "./syntax.ts";

const DEPTH_MAX = 500;
const REPEAT_MAX = 65_535;

const assertions: Readonly<Record<string, Assertion>> = {
  A: "textStart",
  G: "textStart",
  z: "textEnd",
  Z: "lastLineEnd",
  b: "boundary",
  B: "notBoundary",
};

const asciiWord = new CharSet(charTestForClassEscape("w", false) as CharTest);
const unicodeWord = new CharSet(charTestForClassEscape("w", true) as CharTest);
const vertical = new CharSet(charTestForClassEscape("v", false) as CharTest);

/** All patterns share these nodes, whose sets and tables would be most of a short pattern's memory. */
const asciiLiterals = new Map<number, PatternNode>();

/** Parses a pattern with option letters such as "i". Throws an mqlError if it is invalid. */
export function parsePattern(pattern: string, options: string): ParsedPattern {
  return new PatternParser(pattern, options).parse();
}

class PatternParser {
  readonly #reader: PatternReader;
  /** The options in effect at the current position. */
  #flags: string;
  #groupCount = 0;
  #depth = 0;
  readonly #names = new Map<string, number>();
  /** Caches literal nodes, so that equal characters share one CharSet. */
  readonly #literals = new Map<number, PatternNode>();

  constructor(pattern: string, options: string) {
    this.#reader = new PatternReader(pattern);
    this.#flags = options;
  }

  parse(): ParsedPattern {
    const reader = this.#reader;
    reader.isUnicode = reader.match(/(?:\(\*(?:UCP|UTF8?)\))*/y)?.[0].includes("UCP") === true;
    const root = this.#choice();
    if (!reader.isAtEnd) throw invalidPatternError("unmatched closing parenthesis");
    const names = this.#names;
    const groupCount = this.#groupCount;
    const isDangling = (node: PatternNode): boolean => {
      if (node.kind !== "reference") return false;
      const { group } = node;
      return typeof group === "string" ? !names.has(group) : group < 1 || group > groupCount;
    };
    if (someNode(root, isDangling))
      throw invalidPatternError("reference to non-existent subpattern");
    const hasReferences = someNode(root, ({ kind }) => kind === "reference");
    const word = reader.isUnicode ? unicodeWord : asciiWord;
    return { root, groupCount, names, hasReferences, word };
  }

  #has(flag: string): boolean {
    return this.#flags.includes(flag);
  }

  #choice(): PatternNode {
    const parts = [this.#sequence()];
    while (this.#reader.take("|")) parts.push(this.#sequence());
    return parts.length === 1 ? (parts[0] as PatternNode) : { kind: "choice", parts };
  }

  #sequence(): PatternNode {
    const reader = this.#reader;
    const parts: PatternNode[] = [];
    for (this.#skip(); !reader.isAtEnd; this.#skip()) {
      if (!reader.isQuoted && "|)".includes(reader.text.charAt(reader.at))) break;
      const atom = this.#atom();
      if (atom !== undefined) parts.push(this.#quantified(atom));
    }
    return parts.length === 1 ? (parts[0] as PatternNode) : { kind: "sequence", parts };
  }

  /** Skips comments and, with the x option, whitespace. */
  #skip(): void {
    const reader = this.#reader;
    const ignored = this.#has("x")
      ? /\(\?#[^)]*\)|[\t-\r \x85\u200e\u200f\u2028\u2029]+|#[^\n]*/y
      : /\(\?#[^)]*\)/y;
    do reader.skipQuotes();
    while (!reader.isQuoted && reader.match(ignored) !== undefined);
  }

  #bounds(): readonly [min: number, max: number] | undefined {
    const found = this.#reader.match(/([*+?])|\{(\d+)(,(\d*))?\}/y);
    if (found === undefined) return undefined;
    const [, sign, low, comma, high] = found;
    if (sign !== undefined) return [Number(sign === "+"), sign === "?" ? 1 : Infinity];
    const min = Number(low);
    const max = comma === undefined ? min : high === "" ? Infinity : Number(high);
    if (Math.max(min, Number(high ?? 0)) > REPEAT_MAX) {
      throw invalidPatternError("number too big in {} quantifier");
    }
    if (max < min) throw invalidPatternError("numbers out of order in {} quantifier");
    return [min, max];
  }

  #quantified(body: PatternNode): PatternNode {
    const reader = this.#reader;
    this.#skip();
    const bounds = reader.isQuoted ? undefined : this.#bounds();
    if (bounds === undefined) return body;
    this.#skip();
    const sign = reader.isQuoted ? undefined : reader.match(/[?+]/y)?.[0];
    const isLazy = (sign === "?") !== this.#has("U");
    const greed = sign === "+" ? "possessive" : isLazy ? "lazy" : "greedy";
    return { kind: "repeat", body, min: bounds[0], max: bounds[1], greed };
  }

  /** Parses one atom. Returns undefined for an option setting such as (?i). */
  #atom(): PatternNode | undefined {
    const reader = this.#reader;
    if (reader.isQuoted) return this.#literal(reader.point());
    if (this.#bounds() !== undefined) {
      throw invalidPatternError("quantifier does not follow a repeatable item");
    }
    if (reader.take("(")) return this.#group();
    if (reader.take("\\")) return this.#escape();
    if (reader.take("[")) return { kind: "char", set: reader.bracketClass(this.#has("i")) };
    if (reader.take("."))
      return { kind: "char", set: this.#has("s") ? anyChar : anyCharExceptLineFeed };
    const isMultiline = this.#has("m");
    if (reader.take("^")) return asserting(isMultiline ? "lineStart" : "textStart");
    if (reader.take("$")) return asserting(isMultiline ? "lineEnd" : "lastLineEnd");
    return this.#literal(reader.point());
  }

  #literal(point: number): PatternNode {
    const key = 2 * point + Number(this.#has("i"));
    const literals = point < ASCII_END ? asciiLiterals : this.#literals;
    const known = literals.get(key);
    if (known !== undefined) return known;
    const points = this.#has("i") ? caseVariantsOf(point) : [point];
    const set = new CharSet(createRangeTest(points.map((each) => [each, each])));
    // High code points are not used for literal searches, because U+FFFD also matches invalid
    // bytes.
    const text = points.length === 1 && point < 0xd800 ? String.fromCodePoint(point) : undefined;
    const node = { kind: "char", set, text } as const;
    literals.set(key, node);
    return node;
  }

  #escape(): PatternNode {
    const reader = this.#reader;
    const assertion = assertions[reader.match(/[AGzZbB]/y)?.[0] ?? ""];
    if (assertion !== undefined) return asserting(assertion);
    if (reader.take("K")) return { kind: "keep" };
    if (reader.match(/N(?!\{U\+)/y)) return { kind: "char", set: anyCharExceptLineFeed };
    if (reader.take("R")) return this.#lineBreak();
    const group = this.#referredGroup();
    if (group !== undefined) return { kind: "reference", group, ignoresCase: this.#has("i") };
    const char = reader.escape(this.#has("i"));
    if (typeof char === "number") return this.#literal(char);
    return { kind: "char", set: new CharSet(char) };
  }

  /**
   * Parses \R. PCRE makes it atomic, but here it may also match just the \r of \r\n, so that it
   * needs no backtracking matcher.
   */
  #lineBreak(): PatternNode {
    const pair = { kind: "sequence", parts: [this.#literal(13), this.#literal(10)] } as const;
    return { kind: "choice", parts: [pair, { kind: "char", set: vertical }] };
  }

  #referredGroup(): number | string | undefined {
    const reader = this.#reader;
    const start = reader.at;
    const plain = reader.match(/[1-9]\d*/y)?.[0];
    if (plain !== undefined) {
      const number = Number(plain);
      if (number < 10 || number <= this.#groupCount || /^[89]/.test(plain)) return number;
      // The digits are an octal escape, not a backreference.
      reader.at = start;
      return undefined;
    }
    const numbered = reader.match(/g(-?\d+)|g\{(-?\d+)\}/y);
    if (numbered !== undefined) {
      const number = Number(numbered[1] ?? numbered[2]);
      return number < 0 ? this.#groupCount + 1 + number : number;
    }
    if (reader.match(/g[<']/y)) throw invalidPatternError("recursion is not supported");
    const named = reader.match(/k<(\w+)>|k'(\w+)'|[gk]\{(\w+)\}/y);
    return named && (named[1] ?? named[2] ?? named[3]);
  }

  /** Parses a group after its opening "(". */
  #group(): PatternNode | undefined {
    const reader = this.#reader;
    const [, behind, sign] = reader.match(/\?(<?)([=!])/y) ?? [];
    if (sign !== undefined) {
      const body = this.#body();
      if (someNode(body, ({ kind }) => kind === "keep")) {
        throw invalidPatternError(String.raw`\K is not allowed in lookarounds`);
      }
      return { kind: "look", body, isBehind: behind === "<", isNegative: sign === "!" };
    }
    if (reader.take("?>")) return { kind: "atomic", body: this.#body() };
    const group = reader.match(/\?P=(\w+)\)/y)?.[1];
    if (group !== undefined) return { kind: "reference", group, ignoresCase: this.#has("i") };
    const named = reader.match(/\?P?<(\w+)>|\?'(\w+)'/y);
    if (named !== undefined) return this.#capturing(named[1] ?? named[2]);
    const other = reader.match(/\?(?:[R&(|C]|P>|[+-]?\d)|\*[A-Za-z:]/y)?.[0];
    if (other !== undefined) throw invalidPatternError(`(${other} is not supported`);
    if (reader.take("?")) return this.#withOptions();
    return this.#has("n") ? this.#body() : this.#capturing(undefined);
  }

  #withOptions(): PatternNode | undefined {
    const reader = this.#reader;
    const found = reader.match(/(\^?)([imnsxU]*)(?:-([imnsxU]*))?([:)])/y);
    if (found === undefined) {
      if (reader.take("#")) throw invalidPatternError("missing ) after (?# comment");
      throw invalidPatternError("unrecognized character after (? or (?-");
    }
    const [, reset, on = "", off = "", end] = found;
    const removed = reset === "^" ? "imnsx" : "";
    const kept = [...this.#flags].filter((flag) => !removed.includes(flag));
    const flags = [...new Set([...kept, ...on])].filter((flag) => !off.includes(flag)).join("");
    if (end === ":") return this.#body(flags);
    this.#flags = flags;
    return undefined;
  }

  #capturing(name: string | undefined): PatternNode {
    const group = ++this.#groupCount;
    if (name !== undefined) {
      if (this.#names.has(name))
        throw invalidPatternError("two named subpatterns have the same name");
      this.#names.set(name, group);
    }
    return { kind: "group", group, body: this.#body() };
  }

  /** Parses the body of a group, including the closing ")". */
  #body(flags = this.#flags): PatternNode {
    if (++this.#depth > DEPTH_MAX) throw invalidPatternError("parentheses are too deeply nested");
    const outer = this.#flags;
    this.#flags = flags;
    const body = this.#choice();
    if (!this.#reader.take(")")) throw invalidPatternError("missing closing parenthesis");
    this.#flags = outer;
    this.#depth--;
    return body;
  }
}

function asserting(assertion: Assertion): PatternNode {
  return { kind: "assert", assertion };
}
