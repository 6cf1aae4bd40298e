/**
 * Parses the clauses that several statements share, such as WHERE, GROUP BY, ORDER BY and LIMIT.
 */
import { REDACTED_TEXT } from "../base/redact-url.ts";
import type { Expression, SortField, TagKeyFilter } from "./ast.ts";
import { parseDuration } from "./duration.ts";
import {
  parseExpression,
  parseName,
  parseNames,
  parseRegex,
  skipWhitespace,
} from "./parse-expression.ts";
import type { Keyword } from "./token.ts";
import type { TokenCursor } from "./token-cursor.ts";

const INT32_MAX = 2_147_483_647;

export function parseWhereClause(cursor: TokenCursor): Expression | undefined {
  return cursor.accept("WHERE") ? parseExpression(cursor) : undefined;
}

export function parseGroupByClause(cursor: TokenCursor): Expression[] {
  if (!cursor.accept("GROUP")) return [];
  cursor.expect("BY");
  const dimensions: Expression[] = [];
  do dimensions.push(parseDimension(cursor));
  while (acceptComma(cursor));
  return dimensions;
}

function parseDimension(cursor: TokenCursor): Expression {
  const regex = parseRegex(cursor);
  if (regex !== undefined) return regex;
  const expression = parseExpression(cursor);
  skipWhitespace(cursor);
  return expression;
}

/** Consumes a comma if it is the very next token. As in InfluxDB 1.x, comments are not skipped. */
export function acceptComma(cursor: TokenCursor): boolean {
  if (cursor.scan().kind === ",") return true;
  cursor.back();
  return false;
}

/** Parses an optional ORDER BY clause: either a bare ASC or DESC, or a list of columns. */
export function parseOrderBy(cursor: TokenCursor): SortField[] {
  if (!cursor.accept("ORDER")) return [];
  cursor.expect("BY");
  const token = cursor.next();
  const fields: SortField[] = [];
  if (token.kind === "ASC" || token.kind === "DESC") {
    fields.push({ name: "time", isAscending: token.kind === "ASC" });
  } else if (token.kind === "IDENT") {
    cursor.back();
    fields.push(parseSortField(cursor));
  } else throw cursor.unexpected(token, "identifier", "ASC", "DESC");
  while (cursor.accept(",")) fields.push(parseSortField(cursor));
  return fields;
}

function parseSortField(cursor: TokenCursor): SortField {
  const name = parseName(cursor);
  if (cursor.accept("DESC")) return { name, isAscending: false };
  cursor.accept("ASC");
  return { name, isAscending: true };
}

/** Parses an optional clause such as LIMIT n. Returns 0 if it is absent. */
export function parseLimitOrOffsetClause(cursor: TokenCursor, keyword: Keyword): number {
  if (!cursor.accept(keyword)) return 0;
  const token = cursor.next();
  if (token.kind !== "INTEGER") throw cursor.unexpected(token, "integer");
  // Clamp to the largest safe integer, which is more rows than any result has.
  return Math.min(Number(token.text), Number.MAX_SAFE_INTEGER);
}

/** Parses an optional `ON database` clause. Returns "" if it is absent. */
export function parseOnDatabase(cursor: TokenCursor): string {
  return cursor.accept("ON") ? parseName(cursor) : "";
}

/** Parses a WITH KEY clause, such as `= k`, `IN (a, b)` or `=~ /re/`. */
export function parseTagKeyFilter(cursor: TokenCursor): TagKeyFilter {
  cursor.expect("WITH", "KEY");
  const token = cursor.next();
  switch (token.kind) {
    case "IN": {
      cursor.expect("(");
      const values = parseNames(cursor);
      cursor.expect(")");
      return { operator: "IN", key: { kind: "list", values } };
    }
    case "=":
    case "!=":
      return { operator: token.kind, key: { kind: "string", value: parseName(cursor) } };
    case "=~":
    case "!~": {
      const key = parseRegex(cursor);
      if (key === undefined) throw cursor.unexpected(cursor.next(), "regex");
      return { operator: token.kind, key };
    }
    default:
      throw cursor.unexpected(token, "IN", "=", "=~");
  }
}

export function parseStringLiteral(cursor: TokenCursor): string {
  const token = cursor.next();
  if (token.kind !== "STRING") throw cursor.unexpected(token, "string");
  return token.text;
}

/** Parses a quoted password. Errors omit the unexpected token, which is probably the password. */
export function parsePassword(cursor: TokenCursor): string {
  const token = cursor.next();
  if (token.kind === "STRING") return token.text;
  if (token.kind === "EOF" || token.kind === "BOUNDPARAM") throw cursor.unexpected(token, "string");
  throw cursor.error(`found ${REDACTED_TEXT}, expected string`, token);
}

export function parseStringLiterals(cursor: TokenCursor): string[] {
  const texts = [parseStringLiteral(cursor)];
  while (cursor.accept(",")) texts.push(parseStringLiteral(cursor));
  return texts;
}

/** Parses a duration into nanoseconds. INF becomes 0. */
export function parseDurationOrInf(cursor: TokenCursor): bigint {
  const token = cursor.next();
  if (token.kind === "INF") return 0n;
  if (token.kind !== "DURATIONVAL") throw cursor.unexpected(token, "duration");
  return parseDuration(token.text, ` at ${cursor.positionOf(token)}`);
}

/** Parses a duration, and rejects INF. */
export function parseFiniteDuration(cursor: TokenCursor): bigint {
  if (cursor.peek().kind === "INF") throw cursor.unexpected(cursor.next(), "duration");
  return parseDurationOrInf(cursor);
}

/** Parses a replication factor, which must be at least 1. */
export function parseReplicationFactor(cursor: TokenCursor): number {
  const token = cursor.next();
  if (token.kind !== "INTEGER") throw cursor.unexpected(token, "integer");
  const value = BigInt(token.text);
  if (value > 2n ** 63n - 1n) {
    const message = `strconv.Atoi: parsing "${token.text}": value out of range`;
    throw cursor.error(message, token);
  }
  if (value < 1n || value > BigInt(INT32_MAX)) {
    throw cursor.error(`invalid value ${value}: must be 1 <= n <= ${INT32_MAX}`, token);
  }
  return Number(value);
}

/** Parses an unsigned 64-bit id. */
export function parseNumericId(cursor: TokenCursor): bigint {
  const token = cursor.next();
  if (token.kind !== "INTEGER") throw cursor.unexpected(token, "integer");
  const value = BigInt(token.text);
  if (value < 2n ** 64n) return value;
  throw cursor.error(`strconv.ParseUint: parsing "${token.text}": value out of range`, token);
}
