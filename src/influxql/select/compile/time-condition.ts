/**
 * Splits a WHERE condition into a time range and a condition on tags and fields. As in InfluxDB
 * 1.x, all time bounds are intersected, even if they are joined by OR.
 */
import { floorDivide } from "../../../base/bigints.ts";
import { daysInMonth, dateToEpochDays } from "../../../base/calendar.ts";
import type { BinaryOperator, Expression } from "../../ast.ts";
import {
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
} from "../../../models/series/catalog/series-time.ts";
import { unreachable } from "../../../base/assert.ts";
import { QueryError } from "./query-error.ts";
import { localTimeToUtc, zoneOffsetLookupFor } from "./zone-time.ts";

/** An inclusive time range. An undefined end is unbounded. */
export interface TimeRange {
  readonly from: bigint | undefined;
  readonly to: bigint | undefined;
}

export interface TimeRangeAndCondition {
  readonly range: TimeRange;
  /** The condition without parentheses and time bounds, or undefined if nothing remains. */
  readonly rest: Expression | undefined;
}

export interface TimeConditionContext {
  readonly now: bigint;
  /** The zone for time literals that do not specify one, or undefined for UTC. */
  readonly zone: string | undefined;
}

const unbounded: TimeRange = { from: undefined, to: undefined };

export function intersectRanges(a: TimeRange, b: TimeRange): TimeRange {
  const from = a.from === undefined || (b.from !== undefined && b.from > a.from) ? b.from : a.from;
  const to = a.to === undefined || (b.to !== undefined && b.to < a.to) ? b.to : a.to;
  return { from, to };
}

export function extractTimeRange(
  condition: Expression | undefined,
  settings: TimeConditionContext,
): TimeRangeAndCondition {
  if (condition === undefined) return { range: unbounded, rest: undefined };
  switch (condition.kind) {
    case "parens":
      return extractTimeRange(condition.inner, settings);
    case "binary":
      return splitBinary(condition, settings);
    case "between":
      if (!isTime(condition.operand) || condition.isNegated) {
        return { range: unbounded, rest: condition };
      }
      return {
        range: intersectRanges(
          boundOf(">=", condition.low, settings),
          boundOf("<=", condition.high, settings),
        ),
        rest: undefined,
      };
    case "not":
    case "in":
    case "boolean":
    case "call":
      return { range: unbounded, rest: condition };
    default:
      throw new QueryError(`invalid condition expression: ${describe(condition)}`);
  }
}

function splitBinary(
  condition: Extract<Expression, { kind: "binary" }>,
  settings: TimeConditionContext,
): TimeRangeAndCondition {
  const { operator, left, right } = condition;
  if (operator === "AND" || operator === "OR") {
    const one = extractTimeRange(left, settings);
    const two = extractTimeRange(right, settings);
    const range = intersectRanges(one.range, two.range);
    if (one.rest === undefined) return { range, rest: two.rest };
    if (two.rest === undefined) return { range, rest: one.rest };
    return { range, rest: { kind: "binary", operator, left: one.rest, right: two.rest } };
  }
  if (isTime(left)) return { range: boundOf(operator, right, settings), rest: undefined };
  if (isTime(right)) {
    return { range: boundOf(mirrored[operator] ?? operator, left, settings), rest: undefined };
  }
  return { range: unbounded, rest: withNow(condition, settings) };
}

/** Replaces now() with a time literal. Comparing a field with a time is always false. */
function withNow(expression: Expression, settings: TimeConditionContext): Expression {
  switch (expression.kind) {
    case "call":
      return expression.name === "now" && expression.args.length === 0
        ? { kind: "time", ns: settings.now }
        : expression;
    case "parens":
      return { ...expression, inner: withNow(expression.inner, settings) };
    case "binary":
      return {
        ...expression,
        left: withNow(expression.left, settings),
        right: withNow(expression.right, settings),
      };
    default:
      return expression;
  }
}

const mirrored: Partial<Record<BinaryOperator, BinaryOperator>> = {
  "<": ">",
  "<=": ">=",
  ">": "<",
  ">=": "<=",
};

function isTime(expression: Expression): boolean {
  return expression.kind === "reference" && expression.name.toLowerCase() === "time";
}

function boundOf(
  operator: BinaryOperator,
  operand: Expression,
  settings: TimeConditionContext,
): TimeRange {
  const value = evaluateTime(operand, settings);
  if (value === undefined) {
    const isDate = operand.kind === "string" && looksLikeTime(operand.value);
    if (isDate) throw new QueryError("invalid timestamp string");
    throw new QueryError(`invalid operation: time and ${goTypeNameOf(operand)} are not compatible`);
  }
  // Reject timestamps at or below POINT_TIME_NS_MIN, which is reserved for "no bound". Plain
  // numbers outside the range are clamped instead.
  if (!value.isSpan && value.ns <= POINT_TIME_NS_MIN) {
    throw new QueryError(`time ${formatTime(value.ns)} underflows time literal`);
  }
  if (!value.isSpan && value.ns > POINT_TIME_NS_MAX) {
    throw new QueryError(`time ${formatTime(value.ns)} overflows time literal`);
  }
  const ns =
    value.ns < POINT_TIME_NS_MIN
      ? POINT_TIME_NS_MIN
      : value.ns > POINT_TIME_NS_MAX
        ? POINT_TIME_NS_MAX
        : value.ns;
  switch (operator) {
    case ">":
      return { from: ns + 1n, to: undefined };
    case ">=":
      return { from: ns, to: undefined };
    case "<":
      return { from: undefined, to: ns - 1n };
    case "<=":
      return { from: undefined, to: ns };
    case "=":
      return { from: ns, to: ns };
    default:
      throw new QueryError(`invalid time comparison operator: ${operator}`);
  }
}

interface TimeValue {
  readonly ns: bigint;
  /**
   * Whether the value is a duration or a number rather than a timestamp. Both compare the same way.
   */
  readonly isSpan: boolean;
}

function evaluateTime(
  expression: Expression,
  settings: TimeConditionContext,
): TimeValue | undefined {
  switch (expression.kind) {
    case "parens":
      return evaluateTime(expression.inner, settings);
    case "time":
      return { ns: expression.ns, isSpan: false };
    case "duration":
      return { ns: expression.ns, isSpan: true };
    case "integer":
      return { ns: expression.value, isSpan: true };
    case "number":
      return { ns: BigInt(Math.trunc(expression.value)), isSpan: true };
    case "string": {
      const ns = parseTime(expression.value, settings.zone);
      return ns === undefined ? undefined : { ns, isSpan: false };
    }
    case "call":
      return expression.name === "now" && expression.args.length === 0
        ? { ns: settings.now, isSpan: false }
        : undefined;
    case "binary": {
      const left = evaluateTime(expression.left, settings);
      const right = evaluateTime(expression.right, settings);
      if (left === undefined || right === undefined) return undefined;
      return combineTimes(expression.operator, left, right);
    }
    default:
      return undefined;
  }
}

function combineTimes(
  operator: BinaryOperator,
  left: TimeValue,
  right: TimeValue,
): TimeValue | undefined {
  const isSpan = left.isSpan && right.isSpan;
  if (operator === "+" && (left.isSpan || right.isSpan)) return { ns: left.ns + right.ns, isSpan };
  if (operator === "-") return { ns: left.ns - right.ns, isSpan: left.isSpan === right.isSpan };
  if (operator === "*" && isSpan) return { ns: left.ns * right.ns, isSpan };
  if (operator !== "/" || !isSpan) return undefined;
  return { ns: right.ns === 0n ? 0n : left.ns / right.ns, isSpan };
}

/** Returns whether a string starts with a date, and so was probably meant as a timestamp. */
function looksLikeTime(text: string): boolean {
  return /^\d{4}-\d{2}-\d{2}/.test(text);
}

const date = /^(\d{4})-(\d{2})-(\d{2})/.source;
const clock = /(\d{1,2}):(\d{2}):(\d{2})(?:[.,](\d{1,9}))?/.source;
const localPattern = new RegExp(`${date}(?: +${clock})?$`);
const rfc3339Pattern = new RegExp(`${date}T${clock}(Z|[+-]\\d\\d:\\d\\d)$`);

/** Parses a date, a date and time, or an RFC 3339 timestamp. Returns undefined if it is invalid. */
export function parseTime(text: string, zone: string | undefined): bigint | undefined {
  const found = rfc3339Pattern.exec(text) ?? localPattern.exec(text);
  if (found === null) return undefined;
  const { 1: year, 7: fraction, 8: offset } = found;
  const m = Number(found[2]);
  const d = Number(found[3]);
  const h = Number(found[4] ?? 0);
  const min = Number(found[5] ?? 0);
  const s = Number(found[6] ?? 0);
  if (m < 1 || m > 12 || d < 1 || h > 23 || min > 59 || s > 59) return undefined;
  if (d > daysInMonth(Number(year), m)) return undefined;
  const days = dateToEpochDays({ year: Number(year), month: m, day: d });
  const seconds = BigInt(days * 86_400 + h * 3600 + min * 60 + s);
  const nanos = fraction === undefined ? 0n : BigInt(fraction.padEnd(9, "0"));
  const local = seconds * 1_000_000_000n + nanos;
  if (offset !== undefined) return local - offsetNs(offset);
  return zone === undefined ? local : localTimeToUtc(local, zoneOffsetLookupFor(zone));
}

function offsetNs(offset: string): bigint {
  if (offset === "Z") return 0n;
  const seconds = Number(offset.slice(1, 3)) * 3600 + Number(offset.slice(4, 6)) * 60;
  return BigInt(offset.startsWith("-") ? -seconds : seconds) * 1_000_000_000n;
}

/** Formats a time as RFC 3339, rounded down to whole seconds. */
function formatTime(ns: bigint): string {
  const ms = Number(floorDivide(ns, 1_000_000_000n)) * 1000;
  return new Date(ms).toISOString().replace(".000Z", "Z");
}

function describe(expression: Expression): string {
  switch (expression.kind) {
    case "reference":
      return expression.name;
    case "string":
      return `'${expression.value}'`;
    case "integer":
    case "number":
    case "unsigned":
      return String(expression.value);
    default:
      return expression.kind;
  }
}

/** Returns the Go type name that InfluxDB 1.x prints for an expression in error messages. */
export function goTypeNameOf(expression: Expression): string {
  switch (expression.kind) {
    case "integer":
      return "*influxql.IntegerLiteral";
    case "unsigned":
      return "*influxql.UnsignedLiteral";
    case "number":
      return "*influxql.NumberLiteral";
    case "string":
      return "*influxql.StringLiteral";
    case "boolean":
      return "*influxql.BooleanLiteral";
    case "duration":
      return "*influxql.DurationLiteral";
    case "time":
      return "*influxql.TimeLiteral";
    case "regex":
      return "*influxql.RegexLiteral";
    case "list":
      return "*influxql.ListLiteral";
    case "reference":
      return "*influxql.VarRef";
    case "call":
      return "*influxql.Call";
    case "distinct":
      return "*influxql.Distinct";
    case "wildcard":
      return "*influxql.Wildcard";
    case "parens":
      return "*influxql.ParenExpr";
    case "binary":
    case "not":
    case "in":
    case "between":
      return "*influxql.BinaryExpr";
    default:
      return unreachable(expression);
  }
}
