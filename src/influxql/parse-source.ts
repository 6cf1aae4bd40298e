/**
 * Parses the comma-separated sources after FROM: measurements by name or regular expression,
 * subqueries, joins and merges.
 *
 *   a AS x INNER JOIN b AS y ON host        also left, full and asof [TOLERANCE d]
 *   a AS x INNER JOIN b AS y                InfluxDB 0.8's join; also join(a, b, c), join(/re/)
 *   merge(a, b), merge(/re/), a MERGE b
 *
 * JOIN, MERGE and the join types are keywords only in these positions, so measurements with those
 * names need no quotes.
 */
import type { Join, JoinType, Measurement, SelectStatement, Source } from "./ast.ts";
import { parseDuration } from "./duration.ts";
import { parseName, parseNames, parseRegex, parseDottedNames } from "./parse-expression.ts";
import { isContextualKeyword } from "./token.ts";
import type { Token } from "./token.ts";
import type { TokenCursor } from "./token-cursor.ts";

/** A callback that parses a subquery after its SELECT keyword. */
export type SubqueryParser = (cursor: TokenCursor) => SelectStatement;

/** Parses the sources of a SELECT. */
export function parseSources(cursor: TokenCursor, parseSubquery: SubqueryParser): Source[] {
  const sources: Source[] = [];
  do sources.push(parseJoined(cursor, parseSubquery));
  while (cursor.accept(","));
  return sources;
}

/** Parses the sources of statements other than SELECT, which accept only measurements. */
export function parseMeasurements(cursor: TokenCursor): Measurement[] {
  const measurements: Measurement[] = [];
  do measurements.push(parseMeasurement(cursor));
  while (cursor.accept(","));
  return measurements;
}

/** Parses a measurement without its alias. */
export function parseMeasurement(cursor: TokenCursor): Measurement {
  const regex = parseRegex(cursor);
  return regex === undefined ? parseNamed(cursor) : measurement([], regex);
}

/** Parses a measurement that starts with an identifier rather than a regex. */
function parseNamed(cursor: TokenCursor): Measurement {
  const segments = parseDottedNames(cursor);
  if (segments.length === 3) return measurement(segments, undefined);
  return measurement(segments, parseRegex(cursor));
}

/** Builds a measurement from the segments [[database,] policy,] name. A regex replaces the name. */
function measurement(segments: readonly string[], regex: Measurement["regex"]): Measurement {
  const parts = regex === undefined ? segments : [...segments, ""];
  const [name = "", policy = "", database = ""] = parts.toReversed();
  return { kind: "measurement", database, policy, name, regex, alias: "" };
}

function parseJoined(cursor: TokenCursor, parseSubquery: SubqueryParser): Source {
  const first = parseSource(cursor, parseSubquery);
  const nextToken = cursor.peek();
  let left = parseAlias(cursor, first);
  for (;;) {
    const type = acceptJoin(cursor);
    if (type === undefined) {
      // Reject an alias outside a join or merge, as InfluxDB 1.x does.
      if (nextToken.kind === "AS" && left.kind !== "join" && left.kind !== "merge") {
        throw cursor.unexpected(nextToken, ";");
      }
      return left;
    }
    const right = parseAliased(cursor, parseSubquery);
    if (type.kind === "merge") {
      const merged = left.kind === "merge" ? left.sources : [left];
      left = { kind: "merge", sources: [...merged, right] };
      continue;
    }
    const on = cursor.accept("ON") ? parseTags(cursor) : [];
    left = joined({ ...type, on }, left, right);
  }
}

interface JoinShape extends Omit<Join, "sources"> {
  readonly kind: "join";
}

function joined(shape: JoinShape, left: Source, right: Source): Join {
  // An INNER JOIN without ON pairs rows as InfluxDB 0.8 did.
  const type = shape.type === "inner" && shape.on.length === 0 ? "pair" : shape.type;
  const isChain = type === "pair" && left.kind === "join" && left.type === "pair";
  return { ...shape, type, sources: isChain ? [...left.sources, right] : [left, right] };
}

function parseTags(cursor: TokenCursor): string[] {
  if (!cursor.accept("(")) return parseNames(cursor);
  const tags = parseNames(cursor);
  cursor.expect(")");
  return tags;
}

const joinTypes: readonly JoinType[] = ["inner", "left", "full", "asof"];

/** Reads `INNER JOIN`, `ASOF TOLERANCE 5s JOIN`, `JOIN`, `MERGE` … if it follows. */
function acceptJoin(cursor: TokenCursor): Omit<JoinShape, "on"> | { kind: "merge" } | undefined {
  const token = cursor.next();
  if (isContextualKeyword(token, "merge")) return { kind: "merge" };
  if (isContextualKeyword(token, "join"))
    return { kind: "join", type: "inner", toleranceNs: undefined };
  const type = joinTypes.find((word) => isContextualKeyword(token, word));
  if (type === undefined) {
    cursor.back();
    return undefined;
  }
  const next = cursor.next();
  if (type === "asof" && isContextualKeyword(next, "tolerance")) {
    const toleranceNs = parseTolerance(cursor);
    expectJoin(cursor, cursor.next());
    return { kind: "join", type, toleranceNs };
  }
  expectJoin(cursor, next);
  return { kind: "join", type, toleranceNs: undefined };
}

function parseTolerance(cursor: TokenCursor): bigint {
  const token = cursor.next();
  if (token.kind !== "DURATIONVAL") throw cursor.unexpected(token, "duration");
  return parseDuration(token.text, ` at ${cursor.positionOf(token)}`);
}

function expectJoin(cursor: TokenCursor, token: Token): void {
  if (!isContextualKeyword(token, "join")) throw cursor.unexpected(token, "JOIN");
}

/** Parses a source and its optional alias. */
function parseAliased(cursor: TokenCursor, parseSubquery: SubqueryParser): Source {
  return parseAlias(cursor, parseSource(cursor, parseSubquery));
}

function parseAlias(cursor: TokenCursor, source: Source): Source {
  if (source.kind === "join" || source.kind === "merge") return source;
  return cursor.accept("AS") ? { ...source, alias: parseName(cursor) } : source;
}

function parseSource(cursor: TokenCursor, parseSubquery: SubqueryParser): Source {
  const regex = parseRegex(cursor);
  if (regex !== undefined) return measurement([], regex);
  const token = cursor.next();
  if (token.kind === "(") return parseSubquerySource(cursor, parseSubquery);
  const isList = isContextualKeyword(token, "join") || isContextualKeyword(token, "merge");
  if (isList && cursor.scan().kind === "(") {
    return parseList(cursor, token.text.toLowerCase() === "join", parseSubquery);
  }
  if (isList) cursor.back();
  cursor.back();
  return parseNamed(cursor);
}

function parseSubquerySource(cursor: TokenCursor, parseSubquery: SubqueryParser): Source {
  return cursor.nested(() => {
    cursor.expect("SELECT");
    const statement = parseSubquery(cursor);
    cursor.expect(")");
    return { kind: "subquery", statement, alias: "" };
  });
}

/** Parses join(a, b) or merge(a, b) after the opening parenthesis. */
function parseList(cursor: TokenCursor, isJoin: boolean, parseSubquery: SubqueryParser): Source {
  return cursor.nested(() => {
    const sources: Source[] = [];
    do sources.push(parseAliased(cursor, parseSubquery));
    while (cursor.accept(","));
    cursor.expect(")");
    if (!isJoin) return { kind: "merge", sources };
    return { kind: "join", type: "pair", sources, on: [], toleranceNs: undefined };
  });
}
