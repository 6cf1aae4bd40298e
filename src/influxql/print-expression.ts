/**
 * Prints expressions in the canonical form of InfluxDB 1.x, with two differences. Numbers keep all
 * their digits (1.x rounds to three decimals), and parentheses are added wherever the text would
 * otherwise parse to a different tree.
 */
import { unreachable } from "../base/assert.ts";
import { floorDivide } from "../base/bigints.ts";
import { epochDaysToDate } from "../base/calendar.ts";
import type { BinaryExpression, Expression, Reference } from "./ast.ts";
import { formatDuration, formatMonths } from "./duration.ts";
import { formatWithoutExponent } from "./plain-digits.ts";
import { quoteName, quoteString } from "./quote.ts";
import { precedenceOf } from "./token.ts";

export function printExpression(expression: Expression): string {
  switch (expression.kind) {
    case "integer":
    case "unsigned":
      return String(expression.value);
    case "number":
      return printNumber(expression.value);
    case "string":
      return quoteString(expression.value);
    case "boolean":
      return String(expression.value);
    case "duration":
      if (expression.months > 0) return formatMonths(expression.months);
      return formatDuration(expression.ns);
    case "time":
      return `'${printTime(expression.ns)}'`;
    case "regex":
      return `/${expression.source.replaceAll("/", "\\/")}/`;
    case "list":
      return `(${expression.values.map((name) => quoteName(name)).join(", ")})`;
    case "reference":
      return printReference(expression);
    case "call":
      return `${expression.name}(${expression.args.map(printExpression).join(", ")})`;
    case "distinct":
      return `DISTINCT ${quoteName(expression.name)}`;
    case "wildcard":
      return expression.type === undefined ? "*" : `*::${expression.type}`;
    case "binary":
      return printBinary(expression);
    case "parens":
      return `(${printExpression(expression.inner)})`;
    case "not":
      return `NOT ${printOperand(expression.inner, notPrecedence)}`;
    case "in": {
      const items = expression.items.map((item) => printOperand(item, comparison + 1)).join(", ");
      const word = expression.isNegated ? "NOT IN" : "IN";
      return `${printOperand(expression.operand, comparison)} ${word} (${items})`;
    }
    case "between": {
      const word = expression.isNegated ? "NOT BETWEEN" : "BETWEEN";
      const low = printOperand(expression.low, comparison + 1);
      const high = printOperand(expression.high, comparison + 1);
      return `${printOperand(expression.operand, comparison)} ${word} ${low} AND ${high}`;
    }
    default:
      return unreachable(expression);
  }
}

/** The precedence of IN and BETWEEN. The operand of NOT must bind at least as tightly. */
const comparison = 3;
const notPrecedence = 3;

function printBinary({ operator, left, right }: BinaryExpression): string {
  const precedence = precedenceOf(operator);
  const first = printOperand(left, precedence);
  return `${first} ${operator} ${printOperand(right, precedence + 1)}`;
}

/** Prints an operand, in parentheses if it binds less tightly than `precedence`. */
function printOperand(expression: Expression, precedence: number): string {
  const text = printExpression(expression);
  return bindingOf(expression) < precedence ? `(${text})` : text;
}

function bindingOf(expression: Expression): number {
  switch (expression.kind) {
    case "binary":
      return precedenceOf(expression.operator);
    case "in":
    case "between":
    case "not":
      return comparison;
    default:
      return 9;
  }
}

function printReference({ name, cast }: Reference): string {
  const text = quoteName(name);
  return cast === undefined ? text : `${text}::${cast === "anyField" ? "field" : cast}`;
}

/** Prints a float with three decimals, or more if the value needs them. */
export function printNumber(value: number): string {
  const short = value.toFixed(3);
  if (Number(short) === value && !short.includes("e")) return short;
  return Number.isInteger(value) ? `${BigInt(value)}.000` : formatWithoutExponent(value);
}

const DAY_NS = 86_400_000_000_000n;
/** The most recently printed date, which is cached because consecutive rows usually share it. */
let lastDay = { start: 0n, text: "1970-01-01T" };
/** Caches of the text "hh:mm:" for each minute of the day, and of "ssZ" for each second. */
const minuteTexts = new Array<string | undefined>(1440);
const secondTexts = new Array<string | undefined>(60);

/** Formats a time as RFC 3339 in UTC, with as many decimals as necessary. */
export function printTime(ns: bigint): string {
  let inDay = Number(ns - lastDay.start);
  if (inDay < 0 || inDay >= 86_400e9) {
    lastDay = dayAt(ns);
    inDay = Number(ns - lastDay.start);
  }
  const seconds = Math.floor(inDay / 1e9);
  const nanos = inDay - seconds * 1e9;
  const minute = Math.floor(seconds / 60);
  const second = seconds - minute * 60;
  const clock = (minuteTexts[minute] ??= `${pad(Math.floor(minute / 60))}:${pad(minute % 60)}:`);
  if (nanos === 0) return lastDay.text + clock + (secondTexts[second] ??= `${pad(second)}Z`);
  const fraction = String(nanos).padStart(9, "0").replace(/0+$/, "");
  return `${lastDay.text}${clock}${pad(second)}.${fraction}Z`;
}

function dayAt(ns: bigint): typeof lastDay {
  const days = floorDivide(ns, DAY_NS);
  const { year, month, day } = epochDaysToDate(Number(days));
  const text = `${String(year).padStart(4, "0")}-${pad(month)}-${pad(day)}T`;
  return { start: days * DAY_NS, text };
}

/** Formats a time as RFC 3339 in a zone that is `offset` nanoseconds ahead of UTC. */
export function printLocalTime(ns: bigint, offset: bigint): string {
  if (offset === 0n) return printTime(ns);
  const minutes = Number(offset / 60_000_000_000n);
  const size = Math.abs(minutes);
  const sign = minutes < 0 ? "-" : "+";
  const shift = `${sign}${pad(Math.floor(size / 60))}:${pad(size % 60)}`;
  return `${printTime(ns + offset).slice(0, -1)}${shift}`;
}

function pad(part: number): string {
  return String(part).padStart(2, "0");
}
