/** The keywords, operators and token types of InfluxQL. */

/** The reserved words, which must be quoted to be used as names. */
// prettier-ignore
const keywordList = [
  "ALL", "ALTER", "ANALYZE", "ANY", "AS", "ASC", "BEGIN", "BY", "CARDINALITY", "CREATE",
  "CONTINUOUS", "DATABASE", "DATABASES", "DEFAULT", "DELETE", "DESC", "DESTINATIONS",
  "DIAGNOSTICS", "DISTINCT", "DROP", "DURATION", "END", "EVERY", "EXACT", "EXPLAIN", "FIELD",
  "FOR", "FROM", "GRANT", "GRANTS", "GROUP", "GROUPS", "IN", "INF", "INSERT", "INTO", "KEY",
  "KEYS", "KILL", "LIMIT", "MEASUREMENT", "MEASUREMENTS", "NAME", "OFFSET", "ON", "ORDER",
  "PASSWORD", "POLICY", "POLICIES", "PRIVILEGES", "QUERIES", "QUERY", "READ", "REPLICATION",
  "RESAMPLE", "RETENTION", "REVOKE", "SELECT", "SERIES", "SET", "SHOW", "SHARD", "SHARDS",
  "SLIMIT", "SOFFSET", "STATS", "SUBSCRIPTION", "SUBSCRIPTIONS", "TAG", "TO", "USER", "USERS",
  "VALUES", "WHERE", "WITH", "WRITE", "AND", "OR", "TRUE", "FALSE",
] as const;

export type Keyword = (typeof keywordList)[number];

const keywords: ReadonlyMap<string, Keyword> = new Map(keywordList.map((word) => [word, word]));

/** Operators and punctuation. */
export type Punctuator =
  | ("+" | "-" | "*" | "/" | "%" | "&" | "|" | "^" | "(" | ")" | "," | ":" | "::" | ";" | ".")
  | ("=" | "!=" | "=~" | "!~" | "<" | "<=" | ">" | ">=");

/**
 * The type of a token. For keywords and operators, it is the text itself. As in InfluxDB 1.x,
 * invalid input (BAD…, ILLEGAL) is also a token, so that the parser can report what it expected.
 */
export type TokenKind =
  | "EOF"
  | "WS"
  | "COMMENT"
  | "ILLEGAL"
  | "IDENT"
  | "STRING"
  | "NUMBER"
  | "INTEGER"
  | "DURATIONVAL"
  | "BOUNDPARAM"
  | "REGEX"
  | "BADSTRING"
  | "BADESCAPE"
  | "BADREGEX"
  | Keyword
  | Punctuator;

export interface Token {
  readonly kind: TokenKind;
  /** The value of a literal or name, or "" for keywords and operators. */
  readonly text: string;
  /** The offset that error messages report. For an EOF that was read before, it is one higher. */
  readonly at: number;
  /** Whether the name was in double quotes, in which case it is never a contextual keyword. */
  readonly isQuoted: boolean;
}

/** Returns the keyword that matches `word` in any letter case, or undefined if there is none. */
export function keywordOf(word: string): Keyword | undefined {
  return keywords.get(word.toUpperCase());
}

/** The token kinds that error messages show as an empty string if the token has no text. */
const nameless: ReadonlySet<TokenKind> = new Set(["COMMENT", "INTEGER", "BOUNDPARAM", "BADREGEX"]);

/** Returns the token as error messages show it. */
export function tokenDisplayText(token: Token): string {
  if (token.text !== "") return token.text;
  return nameless.has(token.kind) ? "" : token.kind;
}

/** Returns whether the token is the contextual keyword `word`, which must not be quoted. */
export function isContextualKeyword(token: Token, word: string): boolean {
  return token.kind === "IDENT" && !token.isQuoted && token.text.toLowerCase() === word;
}

/** Returns the precedence of a binary operator, or 0 for any other token. */
export function precedenceOf(kind: TokenKind): number {
  return precedences.get(kind) ?? 0;
}

const precedences: ReadonlyMap<TokenKind, number> = new Map<TokenKind, number>([
  ["OR", 1],
  ["AND", 2],
  ...(["=", "!=", "=~", "!~", "<", "<=", ">", ">="] as const).map((kind) => [kind, 3] as const),
  ...(["+", "-", "|", "^"] as const).map((kind) => [kind, 4] as const),
  ...(["*", "/", "%", "&"] as const).map((kind) => [kind, 5] as const),
]);

export function isWhitespace(char: string): boolean {
  return char === " " || char === "\t" || char === "\n";
}

export function isDigit(char: string): boolean {
  if (char.length !== 1) return false;
  const code = char.charCodeAt(0);
  return code >= 0x30 && code <= 0x39;
}

export function isLetter(char: string): boolean {
  if (char.length !== 1) return false;
  const lower = char.charCodeAt(0) | 0x20;
  return lower >= 0x61 && lower <= 0x7a;
}

/** Returns whether a character is allowed in an unquoted name: a letter, digit or underscore. */
export function isNameChar(char: string): boolean {
  return isLetter(char) || isDigit(char) || char === "_";
}
