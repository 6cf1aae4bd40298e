/** Parses the SELECT statement. */
import { findTimeZone } from "../base/time-zone.ts";
import type { Expression, Field, Fill, SelectStatement, IntoTarget } from "./ast.ts";
import {
  acceptComma,
  parseWhereClause,
  parseLimitOrOffsetClause,
  parseGroupByClause,
  parseOrderBy,
} from "./parse-clauses.ts";
import { ParseError } from "./parse-error.ts";
import {
  parseExpression,
  parseName,
  parseRegex,
  parseDottedNames,
  skipWhitespace,
} from "./parse-expression.ts";
import { parseSources } from "./parse-source.ts";
import { printExpression } from "./print-expression.ts";
import { selectedColumnName } from "./select/compile/column-names.ts";
import { isContextualKeyword } from "./token.ts";
import type { TokenCursor } from "./token-cursor.ts";
import { someSubexpression } from "./walk.ts";

/** Reads a SELECT after its first word. */
export function parseSelect(cursor: TokenCursor, isTargetRequired = false): SelectStatement {
  const fields = parseFields(cursor);
  const into = parseTarget(cursor, isTargetRequired);
  cursor.expect("FROM");
  const sources = parseSources(cursor, (inner) => parseSelect(inner));
  const condition = parseWhereClause(cursor);
  const dimensions = parseGroupByClause(cursor);
  // Accept HAVING only if a field has a function call, because it filters computed rows.
  const mayHave = fields.some(({ expression }) => someSubexpression(expression, isCall));
  const early = mayHave ? parseHaving(cursor) : undefined;
  const fill = parseFill(cursor);
  const having = early ?? (mayHave ? parseHaving(cursor) : undefined);
  const orderBy = parseOrderBy(cursor);
  for (const { name } of orderBy) {
    if (mayOrderBy(name, fields, dimensions)) continue;
    // Keep the message of InfluxDB 1.x for queries that have functions or order by time first.
    if (mayHave || orderBy[0]?.name.toLowerCase() === "time") {
      throw new ParseError("only ORDER BY time supported at this time");
    }
    throw new ParseError(`ORDER BY takes time, selected columns and tags of GROUP BY, not ${name}`);
  }
  return {
    kind: "select",
    fields,
    into,
    sources,
    condition,
    dimensions,
    having,
    fill,
    orderBy,
    limit: parseLimitOrOffsetClause(cursor, "LIMIT"),
    offset: parseLimitOrOffsetClause(cursor, "OFFSET"),
    slimit: parseLimitOrOffsetClause(cursor, "SLIMIT"),
    soffset: parseLimitOrOffsetClause(cursor, "SOFFSET"),
    timeZone: parseTimeZone(cursor),
  };
}

function isCall({ kind }: Expression): boolean {
  return kind === "call" || kind === "distinct";
}

/** Returns whether ORDER BY accepts a name: time, a selected column or a GROUP BY tag. */
function mayOrderBy(
  name: string,
  fields: readonly Field[],
  dimensions: readonly Expression[],
): boolean {
  if (name.toLowerCase() === "time") return true;
  const isMany = ({ kind }: Expression): boolean => kind === "wildcard" || kind === "regex";
  const isColumn = fields.some(
    (field) => selectedColumnName(field) === name || someSubexpression(field.expression, isMany),
  );
  const isTag = dimensions.some(
    (part) => isMany(part) || (part.kind === "reference" && part.name === name),
  );
  return isColumn || isTag;
}

function parseFields(cursor: TokenCursor): Field[] {
  const fields: Field[] = [];
  do fields.push(parseField(cursor));
  while (acceptComma(cursor));
  return fields;
}

function parseField(cursor: TokenCursor): Field {
  const expression = parseRegex(cursor) ?? parseFieldExpression(cursor);
  const alias = cursor.accept("AS") ? parseName(cursor) : "";
  skipWhitespace(cursor);
  return { expression, alias };
}

function parseFieldExpression(cursor: TokenCursor): Expression {
  const first = cursor.peek();
  const expression = parseExpression(cursor);
  const operator = conditionOperator(expression);
  if (operator === undefined) return expression;
  const position = cursor.positionOf(first);
  const message = `invalid operator ${operator} in SELECT clause at ${position}`;
  throw new ParseError(`${message}; operator is intended for WHERE clause`);
}

/** Returns the first comparison or logical operator in an expression, if there is one. */
function conditionOperator(expression: Expression): string | undefined {
  let found: string | undefined;
  someSubexpression(expression, (part) => {
    if (part.kind === "binary" && conditionOperators.has(part.operator)) found = part.operator;
    else if (part.kind === "not" || part.kind === "in" || part.kind === "between") {
      found = part.kind.toUpperCase();
    }
    return found !== undefined;
  });
  return found;
}

const conditionOperators: ReadonlySet<string> = new Set("= != =~ !~ < <= > >= AND OR".split(" "));

/** Parses INTO [[db.]rp.]name, [[db.]rp.]name.[tag] or [[db.]rp.]:MEASUREMENT. */
function parseTarget(cursor: TokenCursor, isRequired: boolean): IntoTarget | undefined {
  const token = cursor.next();
  if (token.kind !== "INTO") {
    if (isRequired) throw cursor.unexpected(token, "INTO");
    cursor.back();
    return undefined;
  }
  const segments = parseDottedNames(cursor, "/:[");
  const isSameName = segments.length < 3 && cursor.peekChar() === ":";
  if (isSameName) {
    cursor.expect(":", "MEASUREMENT");
    segments.push("");
  }
  const [name = "", policy = "", database = ""] = segments.toReversed();
  const splitBy = cursor.peekChar() === "[" ? parseBracketed(cursor) : undefined;
  return { database, policy, name, isSameName, ...(splitBy === undefined ? {} : { splitBy }) };
}

function parseBracketed(cursor: TokenCursor): string {
  cursor.next();
  const name = parseName(cursor);
  const close = cursor.next();
  if (close.text !== "]") throw cursor.unexpected(close, "]");
  return name;
}

function parseHaving(cursor: TokenCursor): Expression | undefined {
  if (isContextualKeyword(cursor.next(), "having")) return parseExpression(cursor);
  cursor.back();
  return undefined;
}

function parseFill(cursor: TokenCursor): Fill | undefined {
  const token = cursor.next();
  cursor.back();
  if (token.kind !== "IDENT" || token.text.toLowerCase() !== "fill") return undefined;
  const call = parseExpression(cursor);
  if (call.kind !== "call") throw new ParseError("fill must be a function call");
  const [option] = call.args;
  if (option === undefined || call.args.length !== 1) {
    throw new ParseError("fill requires an argument, e.g.: 0, null, none, previous, linear");
  }
  const mode = printExpression(option);
  switch (mode) {
    case "null":
    case "none":
    case "previous":
    case "linear":
      return { mode };
    default:
  }
  if (option.kind === "integer" || option.kind === "number") {
    return { mode: "number", value: option.value };
  }
  throw new ParseError("expected number argument in fill()");
}

function parseTimeZone(cursor: TokenCursor): string | undefined {
  const token = cursor.next();
  cursor.back();
  if (token.kind !== "IDENT" || token.text.toLowerCase() !== "tz") return undefined;
  const call = parseExpression(cursor);
  if (call.kind !== "call") throw new ParseError("tz must be a function call");
  const [zone] = call.args;
  if (zone === undefined || call.args.length !== 1) {
    throw new ParseError("tz requires exactly one argument");
  }
  if (zone.kind !== "string") throw new ParseError("expected string argument in tz()");
  if (zone.value === "") return "UTC";
  if (findTimeZone(zone.value) !== undefined) return zone.value;
  throw new ParseError(`unable to find time zone ${zone.value}`);
}
