/**
 * Matches Redis glob patterns against binary strings or ordinary text:
 *
 *   *      anything      ?      one character      [abc] [a-z] [^a]   one of, none of
 *   \x     the character x itself
 *
 * An unclosed [ extends to the end of the pattern. The work is bounded by pattern length times text
 * length: the matcher backtracks only to the most recent *, which can skip any text that an earlier
 * asterisk could.
 */

const ASTERISK = 0x2a;
const QUESTION = 0x3f;
const OPEN = 0x5b;
const CLOSE = 0x5d;
const BACKSLASH = 0x5c;
const CARET = 0x5e;
const MINUS = 0x2d;

/** Returns whether `pattern` matches all of `text`. */
export function globMatches(pattern: string, text: string): boolean {
  let inPattern = 0;
  let inText = 0;
  /**
   * The backtracking point: the pattern position after the last *, and the end of the text it
   * consumed.
   */
  let retryPattern = -1;
  let retryText = 0;
  for (;;) {
    if (inPattern < pattern.length && pattern.charCodeAt(inPattern) === ASTERISK) {
      inPattern++;
      if (inPattern === pattern.length) return true;
      retryPattern = inPattern;
      retryText = inText;
      continue;
    }
    if (inText === text.length) return inPattern === pattern.length;
    const next =
      inPattern < pattern.length ? matchOne(pattern, inPattern, text.charCodeAt(inText)) : -1;
    if (next >= 0) {
      inPattern = next;
      inText++;
    } else if (retryPattern >= 0) {
      inPattern = retryPattern;
      inText = ++retryText;
    } else {
      return false;
    }
  }
}

/** Returns true only if `pattern` matches every text that begins with `prefix`. */
export function globMatchesAllAfter(pattern: string, prefix: string): boolean {
  // The last asterisk is not a wildcard if it is escaped, and may not be one after a bracket.
  const rest = pattern.replaceAll(/\\./gs, "?");
  return rest.endsWith("*") && !rest.includes("[") && globMatches(pattern, prefix);
}

/**
 * Matches the pattern element at `at` against one character. Returns the position of the next
 * element, or -1 on a mismatch.
 */
function matchOne(pattern: string, at: number, code: number): number {
  const part = pattern.charCodeAt(at);
  if (part === QUESTION) return at + 1;
  if (part === OPEN) return matchSet(pattern, at + 1, code);
  if (part === BACKSLASH && at + 1 < pattern.length) {
    return pattern.charCodeAt(at + 1) === code ? at + 2 : -1;
  }
  return part === code ? at + 1 : -1;
}

/**
 * Works like matchOne() for a character class. `from` is the position after the opening bracket.
 */
function matchSet(pattern: string, from: number, code: number): number {
  const negated = pattern.charCodeAt(from) === CARET;
  let at = negated ? from + 1 : from;
  let found = false;
  while (at < pattern.length && pattern.charCodeAt(at) !== CLOSE) {
    const first = pattern.charCodeAt(at);
    if (first === BACKSLASH && at + 1 < pattern.length) {
      found ||= pattern.charCodeAt(at + 1) === code;
      at += 2;
    } else if (at + 2 < pattern.length && pattern.charCodeAt(at + 1) === MINUS) {
      const last = pattern.charCodeAt(at + 2);
      found ||= code >= Math.min(first, last) && code <= Math.max(first, last);
      at += 3;
    } else {
      found ||= first === code;
      at++;
    }
  }
  return found === negated ? -1 : Math.min(at + 1, pattern.length);
}

/** Returns the literal prefix that every match starts with, so that a scan can use a key range. */
export function globPrefix(pattern: string): string {
  const special = pattern.search(/[*?[\\]/);
  return special < 0 ? pattern : pattern.slice(0, special);
}

/** Returns parts of the pattern that every match contains. */
export function globLiterals(pattern: string): string[] {
  const literals: string[] = [];
  let start = 0;
  for (let at = 0; at < pattern.length;) {
    const part = pattern.charCodeAt(at++);
    if (part !== ASTERISK && part !== QUESTION && part !== OPEN && part !== BACKSLASH) continue;
    if (at - 1 > start) literals.push(pattern.slice(start, at - 1));
    if (part === OPEN) at = endOfSet(pattern, at);
    start = at;
    // An escaped character begins the next literal.
    if (part === BACKSLASH) at++;
  }
  if (start < pattern.length) literals.push(pattern.slice(start));
  return literals;
}

/** Returns the position after a character class. It steps over the same elements as matchSet(). */
function endOfSet(pattern: string, from: number): number {
  let at = pattern.charCodeAt(from) === CARET ? from + 1 : from;
  while (at < pattern.length && pattern.charCodeAt(at) !== CLOSE) {
    if (pattern.charCodeAt(at) === BACKSLASH && at + 1 < pattern.length) at += 2;
    else at += at + 2 < pattern.length && pattern.charCodeAt(at + 1) === MINUS ? 3 : 1;
  }
  return at + 1;
}

/**
 * Returns a function that works like globMatches(), for many texts. It first searches for the
 * pattern's longest literal part, which rejects most texts several times as fast.
 */
export function compileGlob(pattern: string): (text: string) => boolean {
  const literal = globLiterals(pattern).reduce((a, b) => (b.length > a.length ? b : a), "");
  return (text) => text.includes(literal) && globMatches(pattern, text);
}
