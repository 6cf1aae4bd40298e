/**
 * Implements sets of code points, which represent the literals and character classes of a pattern.
 */

export type CodePointRange = readonly [first: number, last: number];
export type CharTest = (point: number) => boolean;

export const ASCII_END = 0x80;
export const LINE_FEED = 0x0a;
const POINT_MAX = 0x10ffff;
/** The highest code point that has case variants. */
const CASED_MAX = 0x1e943;
/** The size of each set's cache of results for non-ASCII code points. */
const CACHE_SIZE = 256;

export class CharSet {
  readonly #test: CharTest;
  #ascii: Uint8Array | undefined;
  /** The result cache. Each entry is twice the code point, plus 1 if the set contains it. */
  #cache: Int32Array | undefined;
  /** The worst-case cost, in steps, of testing a non-ASCII code point. */
  readonly cost: number;

  constructor(test: CharTest, cost = 1) {
    this.#test = test;
    this.cost = cost;
  }

  /** A table indexed by byte, with 1 for each ASCII character in the set. */
  get ascii(): Uint8Array {
    if (this.#ascii !== undefined) return this.#ascii;
    const table = new Uint8Array(256);
    for (let point = 0; point < ASCII_END; point++) table[point] = Number(this.#test(point));
    return (this.#ascii = table);
  }

  has(point: number): boolean {
    if (point < ASCII_END) return this.ascii[point] === 1;
    const known = (this.#cache ??= new Int32Array(CACHE_SIZE));
    const at = point % CACHE_SIZE;
    if ((known[at] as number) >> 1 !== point) known[at] = 2 * point + Number(this.#test(point));
    return ((known[at] as number) & 1) === 1;
  }
}

export const anyChar = new CharSet(() => true);
export const anyCharExceptLineFeed = new CharSet((point) => point !== LINE_FEED);

export function createRangeTest(given: readonly CodePointRange[]): CharTest {
  const bounds: number[] = [];
  for (const [first, last] of given.toSorted((a, b) => a[0] - b[0])) {
    const end = bounds.at(-1) ?? -1;
    if (first <= end) bounds[bounds.length - 1] = Math.max(end, last + 1);
    else bounds.push(first, last + 1);
  }
  return (point) => {
    let low = 0;
    let high = bounds.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((bounds[middle] as number) <= point) low = middle + 1;
      else high = middle;
    }
    return low % 2 === 1;
  };
}

/** Builds a test from a string of range endpoints, such as "09AF" for 0-9 and A-F. */
function spans(pairs: string): CharTest {
  const at = (index: number): number => pairs.charCodeAt(index);
  return createRangeTest(
    Array.from({ length: pairs.length / 2 }, (_, n) => [at(2 * n), at(2 * n + 1)]),
  );
}

export const posixClasses: ReadonlyMap<string, CharTest> = new Map(
  Object.entries({
    alnum: "09AZaz",
    alpha: "AZaz",
    ascii: "\0\x7f",
    blank: "\t\t  ",
    cntrl: "\0\x1f\x7f\x7f",
    digit: "09",
    graph: "!~",
    lower: "az",
    print: " ~",
    punct: "!/:@[`{~",
    space: "\t\r  ",
    upper: "AZ",
    word: "09AZ__az",
    xdigit: "09AFaf",
  }).map(([name, pairs]) => [name, spans(pairs)]),
);

const horizontal = spans(
  "\t\t  \xa0\xa0\u1680\u1680\u180e\u180e\u2000\u200a\u202f\u202f\u205f\u205f\u3000\u3000",
);
const vertical = spans("\n\r\x85\x85\u2028\u2029");

/**
 * Returns the test for \d, \s, \w, \h or \v. `isUnicode` is true if the pattern starts with (*UCP).
 */
export function charTestForClassEscape(letter: string, isUnicode: boolean): CharTest | undefined {
  if (letter === "h") return horizontal;
  if (letter === "v") return vertical;
  const names = { d: ["digit", "Nd"], s: ["space", "Xsp"], w: ["word", "Xwd"] }[letter];
  const [posix = "", property = ""] = names ?? [];
  return names && (isUnicode ? charTestForUnicodeProperty(property) : posixClasses.get(posix));
}

const specialProperties: ReadonlyMap<string, RegExp> = new Map([
  ["L&", /\p{LC}/u],
  ["Xan", /[\p{L}\p{N}]/u],
  ["Xsp", /[\p{Z}\t-\r\x85\u180e]/u],
  ["Xps", /[\p{Z}\t-\r\x85\u180e]/u],
  ["Xwd", /[\p{L}\p{N}\p{Mn}\p{Pc}]/u],
]);

const properties = new Map<string, CharTest>();

/**
 * Returns the test for a Unicode category, script or property. It uses the tables of JavaScript's
 * RegExp, which only receives a validated name and single characters.
 */
export function charTestForUnicodeProperty(name: string): CharTest | undefined {
  const known = properties.get(name);
  if (known !== undefined) return known;
  const regex = specialProperties.get(name) ?? propertyRegex(name);
  if (regex === undefined) return undefined;
  const test: CharTest = (point) => point <= POINT_MAX && regex.test(String.fromCodePoint(point));
  properties.set(name, test);
  return test;
}

function propertyRegex(given: string): RegExp | undefined {
  if (!/^\w{1,40}(?:[=:]\w{1,40})?$/.test(given)) return undefined;
  const name = given.replace(":", "=");
  const usual = name.charAt(0).toUpperCase() + name.slice(1).toLowerCase();
  for (const each of [name, `scx=${name}`, usual, `scx=${usual}`]) {
    try {
      return new RegExp(`\\p{${each}}`, "u");
    } catch {
      // Try the next form, because the name may be a script or be capitalized differently.
    }
  }
  return undefined;
}

const KELVIN = 0x212a;
const LONG_S = 0x17f;
const DOTLESS_I = 0x131;
let caseGroups: ReadonlyMap<number, readonly number[]> | undefined;

/** Returns all case variants of a code point, including itself. */
export function caseVariantsOf(point: number): readonly number[] {
  if (point >= ASCII_END) return (caseGroups ??= findCaseGroups()).get(point) ?? [point];
  const small = point | 0x20;
  if (small < 0x61 || small > 0x7a) return [point];
  const third = { k: [KELVIN], s: [LONG_S] }[String.fromCharCode(small)] ?? [];
  return [small, small - 0x20, ...third];
}

function findCaseGroups(): ReadonlyMap<number, readonly number[]> {
  const groups = new Map<number, number[]>();
  const single = (text: string): string | undefined => ([...text].length === 1 ? text : undefined);
  for (let point = 0x41; point <= CASED_MAX; point++) {
    // Skip the blocks without cased letters, which make up most of the range.
    if (point === 0x2e00) point = 0xa640;
    else if (point === 0xac00) point = 0xfb00;
    else if (point === 0x11900) point = 0x16e40;
    else if (point === 0x16f00) point = 0x1e900;
    const own = String.fromCodePoint(point);
    const upper = single(own.toUpperCase()) ?? own;
    const folded = (single(upper.toLowerCase()) ?? own).codePointAt(0) as number;
    if (folded === point || point === DOTLESS_I) continue;
    const group = groups.get(folded) ?? [folded];
    group.push(point);
    groups.set(folded, group).set(point, group);
  }
  return groups;
}

export function toCaseInsensitiveTest(test: CharTest): CharTest {
  return (point) => caseVariantsOf(point).some(test);
}
