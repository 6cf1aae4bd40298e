/** Parses the CREATE statements. */
import type {
  CreateContinuousQuery,
  CreateStatement,
  Expression,
  PolicyClauses,
  SelectStatement,
} from "./ast.ts";
import { formatDuration } from "./duration.ts";
import {
  parseWhereClause,
  parseFiniteDuration,
  parseReplicationFactor,
  parseDurationOrInf,
  parsePassword,
  parseStringLiteral,
  parseStringLiterals,
} from "./parse-clauses.ts";
import { ParseError } from "./parse-error.ts";
import { parseName, parseNames, parseRegex, parseDottedNames } from "./parse-expression.ts";
import { parseSelect } from "./parse-select.ts";
import { isContextualKeyword } from "./token.ts";
import type { TokenCursor } from "./token-cursor.ts";
import { someSubexpression } from "./walk.ts";

/** Reads a CREATE statement after its first word. */
export function parseCreate(cursor: TokenCursor): CreateStatement {
  const token = cursor.next();
  switch (token.kind) {
    case "CONTINUOUS":
      cursor.expect("QUERY");
      return parseCreateContinuousQuery(cursor);
    case "DATABASE":
      return parseCreateDatabase(cursor);
    case "USER":
      return parseCreateUser(cursor);
    case "RETENTION":
      cursor.expect("POLICY");
      return parseCreatePolicy(cursor);
    case "SUBSCRIPTION":
      return parseCreateSubscription(cursor);
    default:
      break;
  }
  if (isContextualKeyword(token, "api")) return parseCreateApiKey(cursor);
  if (isContextualKeyword(token, "binding")) return parseCreateBinding(cursor);
  if (isContextualKeyword(token, "rules")) return parseCreateRules(cursor);
  const words = "CONTINUOUS DATABASE USER RETENTION SUBSCRIPTION".split(" ");
  throw cursor.unexpectedWord(token, { words, ours: ["API", "BINDING", "RULES"] });
}

function parseCreateDatabase(cursor: TokenCursor): CreateStatement {
  const name = parseName(cursor);
  if (!cursor.accept("WITH")) return { kind: "create database", name, policy: undefined };
  const first = cursor.next();
  if (!policyWords.has(first.kind)) throw cursor.unexpected(first, ...policyWords);
  cursor.back();
  const parts: PolicyClauses = {
    durationNs: cursor.accept("DURATION") ? parseDurationOrInf(cursor) : undefined,
    replication: cursor.accept("REPLICATION") ? parseReplicationFactor(cursor) : undefined,
    shardDurationNs: parseShardDuration(cursor),
  };
  const policyName = cursor.accept("NAME") ? parseName(cursor) : "";
  return { kind: "create database", name, policy: { ...parts, name: policyName } };
}

const policyWords: ReadonlySet<string> = new Set(["DURATION", "NAME", "REPLICATION", "SHARD"]);

/** Parses an optional SHARD DURATION clause. */
function parseShardDuration(cursor: TokenCursor): bigint | undefined {
  if (!cursor.accept("SHARD")) return undefined;
  cursor.expect("DURATION");
  return parseDurationOrInf(cursor);
}

function parseCreatePolicy(cursor: TokenCursor): CreateStatement {
  const name = parseName(cursor);
  cursor.expect("ON");
  const database = parseName(cursor);
  cursor.expect("DURATION");
  const durationNs = parseDurationOrInf(cursor);
  cursor.expect("REPLICATION");
  const replication = parseReplicationFactor(cursor);
  const shardDurationNs = parseFiniteShardDuration(cursor) ?? 0n;
  const isDefault = cursor.accept("DEFAULT");
  return {
    kind: "create retention policy",
    name,
    database,
    durationNs,
    replication,
    shardDurationNs,
    isDefault,
  };
}

/** Parses an optional SHARD DURATION clause, and rejects INF. */
function parseFiniteShardDuration(cursor: TokenCursor): bigint | undefined {
  if (!cursor.accept("SHARD")) return undefined;
  return parseShardDurationValue(cursor);
}

/** Parses the rest of a SHARD DURATION clause after the word SHARD. */
export function parseShardDurationValue(cursor: TokenCursor): bigint {
  cursor.expect("DURATION");
  const token = cursor.next();
  if (token.kind === "INF") throw cursor.error("invalid duration INF for shard duration", token);
  cursor.back();
  return parseDurationOrInf(cursor);
}

function parseCreateUser(cursor: TokenCursor): CreateStatement {
  const name = parseName(cursor);
  cursor.expect("WITH", "PASSWORD");
  const password = parsePassword(cursor);
  const isAdmin = cursor.accept("WITH");
  if (isAdmin) cursor.expect("ALL", "PRIVILEGES");
  return { kind: "create user", name, password, isAdmin };
}

/** Parses `database.policy`. No whitespace may precede the dot. */
export function parseDatabaseAndPolicy(cursor: TokenCursor): { database: string; policy: string } {
  const database = parseName(cursor);
  const dot = cursor.scan();
  if (dot.kind !== ".") throw cursor.unexpected(dot, ".");
  return { database, policy: parseName(cursor) };
}

function parseCreateSubscription(cursor: TokenCursor): CreateStatement {
  const name = parseName(cursor);
  cursor.expect("ON");
  const path = parseDatabaseAndPolicy(cursor);
  cursor.expect("DESTINATIONS");
  const mode = cursor.next();
  if (mode.kind !== "ALL" && mode.kind !== "ANY") throw cursor.unexpected(mode, "ALL", "ANY");
  const destinations = parseStringLiterals(cursor);
  const condition: Expression | undefined = parseWhereClause(cursor);
  return { kind: "create subscription", name, ...path, mode: mode.kind, destinations, condition };
}

/** Parses CREATE RULES name ON db [TO TOPIC t] AS 'yaml'. */
function parseCreateRules(cursor: TokenCursor): CreateStatement {
  const name = parseName(cursor);
  cursor.expect("ON");
  const database = parseName(cursor);
  let topic = "";
  if (cursor.accept("TO")) {
    const word = cursor.next();
    if (!isContextualKeyword(word, "topic")) throw cursor.unexpected(word, "TOPIC");
    topic = parseName(cursor);
  }
  cursor.expect("AS");
  return { kind: "create rules", name, database, topic, text: parseStringLiteral(cursor) };
}

/** Parses CREATE API KEY name ON db FOR READ|WRITE [SERIES /regex/]. */
function parseCreateApiKey(cursor: TokenCursor): CreateStatement {
  cursor.expect("KEY");
  const name = parseName(cursor);
  cursor.expect("ON");
  const database = parseName(cursor);
  cursor.expect("FOR");
  const access = cursor.next();
  if (access.kind !== "READ" && access.kind !== "WRITE") {
    throw cursor.unexpected(access, "READ", "WRITE");
  }
  const hasPattern = cursor.accept("SERIES");
  const pattern = hasPattern ? parseRegex(cursor) : undefined;
  if (hasPattern && pattern === undefined) throw cursor.unexpected(cursor.next(), "regex");
  return { kind: "create api key", name, database, access: access.kind, pattern };
}

/**
 * Parses CREATE BINDING name ON db FROM TOPIC t INTO [rp.]measurement [TAGS a, b] [FIELDS c, d].
 */
function parseCreateBinding(cursor: TokenCursor): CreateStatement {
  const name = parseName(cursor);
  cursor.expect("ON");
  const database = parseName(cursor);
  cursor.expect("FROM");
  const word = cursor.next();
  if (!isContextualKeyword(word, "topic")) throw cursor.unexpected(word, "TOPIC");
  const topic = parseName(cursor);
  cursor.expect("INTO");
  const [measurement = "", policy = ""] = parseDottedNames(cursor).toReversed();
  const into = { database: "", policy, name: measurement, isSameName: false };
  const tags = acceptWord(cursor, "tags") ? parseNames(cursor) : [];
  const fields = acceptWord(cursor, "fields") ? parseNames(cursor) : [];
  return { kind: "create binding", name, database, topic, into, tags, fields };
}

function acceptWord(cursor: TokenCursor, word: string): boolean {
  if (isContextualKeyword(cursor.next(), word)) return true;
  cursor.back();
  return false;
}

function parseCreateContinuousQuery(cursor: TokenCursor): CreateContinuousQuery {
  const name = parseName(cursor);
  cursor.expect("ON");
  const database = parseName(cursor);
  const resample = parseResample(cursor);
  const backfill = parseBackfill(cursor);
  cursor.expect("BEGIN", "SELECT");
  const select = parseSelect(cursor, true);
  const intervalNs = groupInterval(select);
  if (isAggregating(select) && intervalNs === undefined) {
    // InfluxDB 1.x reports the second-to-last token here, so go back two tokens and read one.
    cursor.back();
    cursor.back();
    throw cursor.unexpected(cursor.next(), "GROUP BY time(...)");
  }
  cursor.expect("END");
  checkResample(resample, intervalNs ?? 0n);
  return { kind: "create continuous query", name, database, ...resample, backfill, select };
}

interface Resample {
  readonly resampleEveryNs: bigint;
  readonly resampleForNs: bigint;
}

function parseResample(cursor: TokenCursor): Resample {
  if (!cursor.accept("RESAMPLE")) return { resampleEveryNs: 0n, resampleForNs: 0n };
  const resampleEveryNs = cursor.accept("EVERY") ? parseFiniteDuration(cursor) : 0n;
  const resampleForNs = cursor.accept("FOR") ? parseFiniteDuration(cursor) : 0n;
  if (resampleEveryNs === 0n && resampleForNs === 0n) {
    throw cursor.unexpected(cursor.next(), "EVERY", "FOR");
  }
  return { resampleEveryNs, resampleForNs };
}

/** Parses an optional BACKFILL [duration] clause. */
function parseBackfill(cursor: TokenCursor): bigint | "all" | undefined {
  if (!acceptWord(cursor, "backfill")) return undefined;
  return cursor.peek().kind === "DURATIONVAL" ? parseFiniteDuration(cursor) : "all";
}

function isAggregating(select: SelectStatement): boolean {
  return select.fields.some(({ expression }) =>
    someSubexpression(expression, (part) => part.kind === "call"),
  );
}

/** Returns the GROUP BY time() interval, if there is one. A month counts as 28 days. */
function groupInterval(select: SelectStatement): bigint | undefined {
  for (const dimension of select.dimensions) {
    if (dimension.kind !== "call" || dimension.name !== "time") continue;
    const [length] = dimension.args;
    if (length?.kind !== "duration") continue;
    const ns = length.ns + BigInt(length.months) * shortestMonthNs;
    if (ns > 0n) return ns;
  }
  return undefined;
}

const shortestMonthNs = 28n * 86_400_000_000_000n;

function checkResample({ resampleEveryNs, resampleForNs }: Resample, intervalNs: bigint): void {
  const least = resampleEveryNs > intervalNs ? resampleEveryNs : intervalNs;
  if (resampleForNs === 0n || resampleForNs >= least) return;
  const minimum = `must be a minimum of ${formatDuration(least)}`;
  const got = formatDuration(resampleForNs);
  throw new ParseError(`FOR duration must be >= GROUP BY time duration: ${minimum}, got ${got}`);
}
