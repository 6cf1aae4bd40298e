/**
 * A minimal TypeScript scanner for the checks in tools/. It separates code from comments and
 * strings, and finds a file's imports. It recognizes tokens but does not parse them.
 *
 * `blankSource` replaces the characters of comments, strings and regular expressions with spaces,
 * and keeps quotes and line breaks. So a position in the blanked code is also valid in the source.
 */

/** One import, export-from or import() of a file. */
export interface SourceImport {
  readonly specifier: string;
  /** The 1-based line number. */
  readonly line: number;
  /** Whether the import has the form `import { type X }`, which still loads the module. */
  readonly inlineType: boolean;
}

/**
 * The scanner's state. `templates` has the brace depth at which each open template literal resumes.
 */
interface Scan {
  readonly source: string;
  readonly out: string[];
  readonly templates: number[];
  depth: number;
}

const wordsBeforePattern = /\b(?:return|typeof|case|in|of|do|else|void|delete|throw|await|yield)$/;

/** Returns the source with comments, strings and regular expressions replaced by spaces. */
export function blankSource(source: string): string {
  const scan: Scan = { source, out: source.split(""), templates: [], depth: 0 };
  let at = 0;
  while (at < source.length) at = scanToken(scan, at);
  return scan.out.join("");
}

/** Returns the file's imports in order. `code` is the result of blankSource(). */
export function importsOf(source: string, code: string): SourceImport[] {
  const found: SourceImport[] = [];
  const statement = /(?:^|[\n;])\s*(?:import|export)\b(?:([^;"'()=]*?)\bfrom)?\s*(["'])/;
  const call = /\bimport\s*\(\s*(["'])/;
  const forms = new RegExp(`${statement.source}|${call.source}`, "g");
  for (const match of code.matchAll(forms)) {
    const start = match.index + match[0].length;
    const end = code.indexOf(match[2] ?? match[3] ?? "", start);
    found.push({
      specifier: source.slice(start, end),
      line: lineAt(source, start),
      inlineType: /[{,]\s*type\s+\w/.test(match[1] ?? ""),
    });
  }
  return found;
}

/** Returns the 1-based line number of position `at`. */
export function lineAt(source: string, at: number): number {
  return source.slice(0, at).split("\n").length;
}

/** Blanks or skips the token at `at`, and returns the position of the next token. */
function scanToken(scan: Scan, at: number): number {
  const { source } = scan;
  const char = source[at];
  if (source.startsWith("//", at)) return blank(scan, at, endOf(source, "\n", at));
  if (source.startsWith("/*", at)) return blank(scan, at, endOf(source, "*/", at + 2) + 2);
  if (char === '"' || char === "'") return scanQuoted(scan, at + 1, char);
  if (char === "`") return scanTemplate(scan, at + 1);
  if (char === "/" && startsPattern(source, at)) return scanPattern(scan, at + 1);
  if (char === "{") scan.depth++;
  if (char === "}") {
    if (scan.templates.at(-1) === scan.depth) {
      scan.templates.pop();
      return scanTemplate(scan, at + 1);
    }
    scan.depth--;
  }
  return at + 1;
}

/** Blanks a string, starting after its opening quote. An unterminated string ends with its line. */
function scanQuoted(scan: Scan, start: number, quote: string): number {
  let at = start;
  while (at < scan.source.length && scan.source[at] !== quote && scan.source[at] !== "\n") {
    at += scan.source[at] === "\\" ? 2 : 1;
  }
  return blank(scan, start, at) + 1;
}

/** Blanks a template literal up to its end or its next `${`, after which code is scanned again. */
function scanTemplate(scan: Scan, start: number): number {
  let at = start;
  while (at < scan.source.length && scan.source[at] !== "`") {
    if (scan.source.startsWith("${", at)) {
      scan.templates.push(scan.depth);
      return blank(scan, start, at) + 2;
    }
    at += scan.source[at] === "\\" ? 2 : 1;
  }
  return blank(scan, start, at) + 1;
}

/**
 * Blanks a regular expression, starting after its opening slash. A slash in [...] does not end it.
 */
function scanPattern(scan: Scan, start: number): number {
  let at = start;
  let inClass = false;
  for (; at < scan.source.length && scan.source[at] !== "\n"; at++) {
    const char = scan.source[at];
    if (char === "/" && !inClass) break;
    if (char === "[") inClass = true;
    if (char === "]") inClass = false;
    if (char === "\\") at++;
  }
  return blank(scan, start, at) + 1;
}

/** Returns whether a slash starts a regular expression. After a value, a slash is a division. */
function startsPattern(source: string, at: number): boolean {
  const before = source.slice(Math.max(0, at - 20), at).trimEnd();
  return !/[\w$)\]}"'`]$/.test(before) || wordsBeforePattern.test(before);
}

function blank(scan: Scan, from: number, to: number): number {
  for (let at = from; at < to; at++) if (scan.out[at] !== "\n") scan.out[at] = " ";
  return to;
}

function endOf(source: string, mark: string, from: number): number {
  const end = source.indexOf(mark, from);
  return end < 0 ? source.length : end;
}
