/**
 * Tokenizes, classifies and expands InfluxQL text for the editor. Only the server parses it fully.
 */
import { parseDuration } from "../../text/parse-time.ts";

export const influxqlKeywords = (
  "ALL ALTER AND AS ASC BEGIN BY CARDINALITY CONTINUOUS CREATE DATABASE DATABASES DEFAULT DELETE " +
  "DESC DISTINCT DROP DURATION END EXACT EXPLAIN ANALYZE FIELD FILL FROM GRANT GROUP HAVING IN " +
  "INTO JOIN KEY KEYS KILL LIMIT MEASUREMENT MEASUREMENTS OFFSET ON OR ORDER POLICIES POLICY " +
  "QUERIES QUERY REPLICATION RESAMPLE RETENTION REVOKE SELECT SERIES SET SHOW SLIMIT SOFFSET TAG " +
  "TO USER USERS VALUES WHERE WITH"
).split(" ");

export const influxqlFunctions = (
  "bottom count cumulative_sum derivative difference distinct elapsed first integral last max " +
  "mean median min mode moving_average non_negative_derivative non_negative_difference now " +
  "percentile sample spread stddev sum time top tz"
).split(" ");

const patterns = {
  comment: /--.*|\/\*[^]*?(?:\*\/|$)/,
  // Matches strings and regular expressions. In any other position, a slash is a division.
  text: /'(?:[^'\\]|\\.)*'?|(?<=(?:[=!]~|\bFROM|[(,])\s{0,9})\/(?:[^/\\]|\\.)*\/?/,
  name: /"(?:[^"\\]|\\.)*"?/,
  variable: /\$\w+/,
  number: /\d[\w.]*/,
  word: /\w+/,
  sign: /\S/,
};
const kinds = Object.keys(patterns) as (keyof typeof patterns)[];
const tokens = new RegExp(kinds.map((kind) => `(${patterns[kind].source})`).join("|"), "gi");

export interface Token {
  readonly kind: keyof typeof patterns | "keyword";
  readonly text: string;
  readonly from: number;
}

export function tokensOf(text: string): Token[] {
  return Array.from(text.matchAll(tokens), (match) => {
    const kind = kinds.find((_, at) => match[at + 1] !== undefined) ?? "sign";
    const isKeyword = kind === "word" && influxqlKeywords.includes(match[0].toUpperCase());
    return { kind: isKeyword ? "keyword" : kind, text: match[0], from: match.index };
  });
}

/**
 * Returns whether the text is a single read-only statement, the only kind that a link may run
 * automatically. It checks raw text, not tokens: if this tokenizer differed from the server's, a
 * statement could hide in an apparent string.
 */
export function isReadOnlyQuery(text: string): boolean {
  return /^\s*(?:SELECT|SHOW|EXPLAIN)\b[^;]*;?\s*$/i.test(text) && !/INTO\b/i.test(text);
}

const influxqlStart =
  /^(?:$|;|--|\/\*|(?:SELECT|SHOW|EXPLAIN|CREATE|ALTER|DROP|DELETE|GRANT|REVOKE|KILL|SET|RUN)(?![\w:{[]))/i;
/** Matches a statement with a misspelled verb, which should get InfluxQL's error. */
const twoNames = /^\w+\s+(?:\*\s*FROM\b|(?!(?:and|or|unless|by|without|offset|atan2)\b)[\w"])/i;

/** Decides the language by the first words. PromQL only reads, so a link may run it. */
export function isPromql(text: string): boolean {
  const start = text.trimStart();
  return !influxqlStart.test(start) && !twoNames.test(start);
}

export function isDestructive(text: string): boolean {
  return tokensOf(text).some(
    (token) => token.kind === "keyword" && /^(?:DROP|DELETE)$/i.test(token.text),
  );
}

/** Returns whether the query may contain a password and must stay out of the URL and history. */
export function hasSecret(text: string): boolean {
  return /password|:\/\/[^\s'"]*@/i.test(text);
}

const steps = "1s 2s 5s 10s 15s 30s 1m 2m 5m 10m 15m 30m 1h 2h 3h 6h 12h 1d 2d 7d 30d 365d".split(
  " ",
);

/** Returns the shortest round interval that yields at most `points` points. */
export function chooseStepInterval(spanMs: number, points: number): string {
  return steps.find((step) => spanMs / (parseDuration(step) ?? 0) <= points) ?? "365d";
}

/**
 * Returns the bounds of a query's relative time range, taken from `$range` or from conditions such
 * as `time > now() - 1h`. Without an upper bound, the range ends now.
 */
export function timeRangeBounds(
  typed: string,
  { from, to, now }: { readonly from: number; readonly to: number; readonly now: number },
): number[] {
  const words = tokensOf(typed).filter(({ kind }) => kind !== "comment");
  const code = words
    .map(({ kind, text }) => (kind === "text" ? "''" : text === '"time"' ? "time" : text))
    .join(" ");
  const limits = [...code.matchAll(/\btime ([<>])(?: =)? (now \( \)((?: [+-] \w+)*))?/gi)];
  const timesOf = (side: string): (number | undefined)[] =>
    limits
      .filter(([, sign]) => sign === side)
      .map(([, , relative, terms = ""]) => (relative ? shifted(now, terms) : undefined));
  const lower = timesOf(">");
  const upper = timesOf("<");
  if (words.some(({ text }) => text === "$range")) {
    lower.push(from);
    upper.push(to);
  }
  if (lower.length === 0) return [];
  const narrowest = (times: (number | undefined)[], pick: typeof Math.min): number[] =>
    times.every((time) => time !== undefined) ? [pick(...times)] : [];
  if (upper.length === 0) upper.push(now);
  return [...narrowest(lower, Math.max), ...narrowest(upper, Math.min)].sort((a, b) => a - b);
}

/** Adds duration terms such as " - 1d + 2h" to a time. Returns undefined if a term is invalid. */
function shifted(time: number, terms: string): number | undefined {
  let sum = time;
  for (const [, sign, length = ""] of terms.matchAll(/([+-]) (\w+)/g)) {
    const ms = parseDuration(length);
    if (ms === undefined) return undefined;
    sum += sign === "-" ? -ms : ms;
  }
  return sum;
}

export interface ExpandedQuery {
  readonly text: string;
  /** Maps a position in the expanded text to the position in the user's text. */
  readonly typedAt: (position: number) => number;
}

/** Replaces variables such as `$range` and `$step` with their values. */
export function expandVariables(typed: string, values: ReadonlyMap<string, string>): ExpandedQuery {
  let text = "";
  let done = 0;
  const marks: (readonly [expanded: number, typed: number])[] = [[0, 0]];
  for (const token of tokensOf(typed)) {
    const value = token.kind === "variable" ? values.get(token.text) : undefined;
    if (value === undefined) continue;
    text += typed.slice(done, token.from) + value;
    done = token.from + token.text.length;
    marks.push([text.length, done]);
  }
  const typedAt = (position: number): number => {
    const at = marks.findLastIndex(([expanded]) => expanded <= position);
    const [[expanded, original] = [0, 0], [, limit] = [0, Infinity]] = marks.slice(at);
    return Math.min(original + position - expanded, limit - 1);
  };
  return { text: text + typed.slice(done), typedAt };
}

/** Returns the position in the user's text that a server error refers to, if it names one. */
export function errorPosition(
  message: string,
  { text, typedAt }: ExpandedQuery,
): number | undefined {
  const [, line, character] =
    /at line (\d+), char (\d+)/.exec(message) ?? /PromQL at (\d+):(\d+)/.exec(message) ?? [];
  if (line === undefined) return undefined;
  const before = text.split("\n").slice(0, Number(line) - 1);
  return typedAt(before.reduce((sum, each) => sum + each.length + 1, 0) + Number(character) - 1);
}
