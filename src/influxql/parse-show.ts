/** Parses the SHOW statements. */
import type { Expression, Measurement, ShowClauses, ShowStatement, SortField } from "./ast.ts";
import {
  parseWhereClause,
  parseLimitOrOffsetClause,
  parseGroupByClause,
  parseOnDatabase,
  parseOrderBy,
  parseTagKeyFilter,
  parseStringLiteral,
} from "./parse-clauses.ts";
import { ParseError } from "./parse-error.ts";
import { parseName } from "./parse-expression.ts";
import { parseMeasurement, parseMeasurements } from "./parse-source.ts";
import { isContextualKeyword } from "./token.ts";
import type { TokenCursor } from "./token-cursor.ts";

type CardinalityOf = Extract<ShowStatement, { kind: "show cardinality" }>["of"];

const showWords = [
  ..."CONTINUOUS DATABASES DIAGNOSTICS FIELD GRANTS MEASUREMENT MEASUREMENTS QUERIES".split(" "),
  ..."RETENTION SERIES SHARD SHARDS STATS SUBSCRIPTIONS TAG USERS".split(" "),
];

/** Reads a SHOW statement after its first word. */
export function parseShow(cursor: TokenCursor): ShowStatement {
  const token = cursor.next();
  switch (token.kind) {
    case "CONTINUOUS":
      cursor.expect("QUERIES");
      return { kind: "show continuous queries" };
    case "DATABASES":
      return { kind: "show databases" };
    case "DIAGNOSTICS":
      return { kind: "show diagnostics", module: parseModule(cursor) };
    case "FIELD":
      return parseShowField(cursor);
    case "GRANTS":
      cursor.expect("FOR");
      return { kind: "show grants", user: parseName(cursor) };
    case "MEASUREMENT":
      return parseCardinality(cursor, "measurement", acceptExact(cursor));
    case "MEASUREMENTS":
      return parseShowMeasurements(cursor);
    case "QUERIES":
      return { kind: "show queries" };
    case "RETENTION":
      cursor.expect("POLICIES");
      return { kind: "show retention policies", database: parseOnDatabase(cursor) };
    case "SERIES":
      return parseShowSeries(cursor);
    case "SHARD":
      cursor.expect("GROUPS");
      return { kind: "show shard groups" };
    case "SHARDS":
      return { kind: "show shards" };
    case "STATS":
      return { kind: "show stats", module: parseModule(cursor) };
    case "SUBSCRIPTIONS":
      return { kind: "show subscriptions" };
    case "TAG":
      return parseShowTag(cursor);
    case "USERS":
      return { kind: "show users" };
    default:
      break;
  }
  if (isContextualKeyword(token, "bindings"))
    return { kind: "show bindings", database: parseOnDatabase(cursor) };
  if (isContextualKeyword(token, "standing")) {
    cursor.expect("QUERIES");
    return { kind: "show standing queries" };
  }
  if (isContextualKeyword(token, "rules"))
    return { kind: "show rules", database: parseOnDatabase(cursor) };
  if (isContextualKeyword(token, "alerts"))
    return { kind: "show alerts", database: parseOnDatabase(cursor) };
  if (isContextualKeyword(token, "api")) {
    cursor.expect("KEYS");
    return { kind: "show api keys", database: parseOnDatabase(cursor) };
  }
  throw cursor.unexpectedWord(token, {
    words: showWords,
    ours: ["ALERTS", "API", "BINDINGS", "RULES", "STANDING"],
  });
}

function parseModule(cursor: TokenCursor): string {
  return cursor.accept("FOR") ? parseStringLiteral(cursor) : "";
}

function parseFrom(cursor: TokenCursor): Measurement[] {
  return cursor.accept("FROM") ? parseMeasurements(cursor) : [];
}

function parseShowSeries(cursor: TokenCursor): ShowStatement {
  const isExact = cursor.accept("EXACT");
  if (cursor.accept("CARDINALITY")) return parseCardinalityParts(cursor, "series", isExact);
  return { kind: "show series", ...parseShowParts(cursor) };
}

function parseShowParts(cursor: TokenCursor): ShowClauses {
  return {
    database: parseOnDatabase(cursor),
    sources: parseFrom(cursor),
    ...parseShowTail(cursor),
  };
}

/** Parses the trailing WHERE, ORDER BY, LIMIT and OFFSET clauses. */
function parseShowTail(cursor: TokenCursor): Omit<ShowClauses, "database" | "sources"> {
  return {
    condition: parseWhereClause(cursor),
    orderBy: parseTimeOrder(cursor),
    limit: parseLimitOrOffsetClause(cursor, "LIMIT"),
    offset: parseLimitOrOffsetClause(cursor, "OFFSET"),
  };
}

/** Parses ORDER BY time, which SHOW accepts although it has no effect. */
function parseTimeOrder(cursor: TokenCursor): SortField[] {
  const fields = parseOrderBy(cursor);
  if (fields.every(({ name }) => name === "time")) return fields;
  throw new ParseError("only ORDER BY time supported at this time");
}

function parseShowMeasurements(cursor: TokenCursor): ShowStatement {
  const database = parseOnDatabase(cursor);
  const filter = cursor.accept("WITH") ? parseMeasurementFilter(cursor) : undefined;
  return { kind: "show measurements", database, sources: [], filter, ...parseShowTail(cursor) };
}

function parseMeasurementFilter(cursor: TokenCursor): Measurement {
  cursor.expect("MEASUREMENT");
  const token = cursor.next();
  if (token.kind !== "=" && token.kind !== "=~") throw cursor.unexpected(token, "=", "=~");
  return parseMeasurement(cursor);
}

function parseShowTag(cursor: TokenCursor): ShowStatement {
  const token = cursor.next();
  switch (token.kind) {
    case "KEY":
      return parseCardinality(cursor, "tag key", acceptExact(cursor));
    case "KEYS":
      return parseShowTagKeys(cursor);
    case "VALUES":
      return parseShowTagValues(cursor);
    default:
      throw cursor.unexpected(token, "KEY", "KEYS", "VALUES");
  }
}

function parseShowTagKeys(cursor: TokenCursor): ShowStatement {
  const database = parseOnDatabase(cursor);
  const sources = parseFrom(cursor);
  const filter = cursor.peek().kind === "WITH" ? parseTagKeyFilter(cursor) : undefined;
  const tail = parseShowTail(cursor);
  const slimit = parseLimitOrOffsetClause(cursor, "SLIMIT");
  const soffset = parseLimitOrOffsetClause(cursor, "SOFFSET");
  return { kind: "show tag keys", database, sources, filter, ...tail, slimit, soffset };
}

function parseShowTagValues(cursor: TokenCursor): ShowStatement {
  const token = cursor.next();
  if (token.kind === "EXACT") return parseCardinality(cursor, "tag values", true);
  if (token.kind === "CARDINALITY") return parseCardinalityParts(cursor, "tag values", false);
  cursor.back();
  const database = parseOnDatabase(cursor);
  const sources = parseFrom(cursor);
  const filter = parseTagKeyFilter(cursor);
  return { kind: "show tag values", database, sources, filter, ...parseShowTail(cursor) };
}

function parseShowField(cursor: TokenCursor): ShowStatement {
  const token = cursor.next();
  if (token.kind === "KEY") return parseCardinality(cursor, "field key", acceptExact(cursor));
  const isByTime = isContextualKeyword(token, "types");
  if (token.kind !== "KEYS" && !isByTime) throw cursor.unexpected(token, "KEY", "KEYS");
  return {
    kind: "show field keys",
    ...(isByTime && { isByTime }),
    database: parseOnDatabase(cursor),
    sources: parseFrom(cursor),
    condition: undefined,
    orderBy: parseTimeOrder(cursor),
    limit: parseLimitOrOffsetClause(cursor, "LIMIT"),
    offset: parseLimitOrOffsetClause(cursor, "OFFSET"),
  };
}

function acceptExact(cursor: TokenCursor): boolean {
  return cursor.accept("EXACT");
}

/** Parses the keyword CARDINALITY and the clauses after it. */
function parseCardinality(cursor: TokenCursor, of: CardinalityOf, isExact: boolean): ShowStatement {
  const token = cursor.next();
  if (token.kind === "CARDINALITY") return parseCardinalityParts(cursor, of, isExact);
  throw cursor.unexpected(token, ...(isExact ? [] : ["EXACT"]), "CARDINALITY");
}

function parseCardinalityParts(
  cursor: TokenCursor,
  of: CardinalityOf,
  isExact: boolean,
): ShowStatement {
  const database = parseOnDatabase(cursor);
  const sources = parseFrom(cursor);
  const filter = of === "tag values" ? parseTagKeyFilter(cursor) : undefined;
  const condition: Expression | undefined = parseWhereClause(cursor);
  const dimensions = parseGroupByClause(cursor);
  return {
    kind: "show cardinality",
    of,
    isExact,
    database,
    sources,
    filter,
    condition,
    dimensions,
    orderBy: [],
    limit: parseLimitOrOffsetClause(cursor, "LIMIT"),
    offset: parseLimitOrOffsetClause(cursor, "OFFSET"),
  };
}
