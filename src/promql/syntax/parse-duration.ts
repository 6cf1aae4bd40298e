/** Parses the duration expressions of ranges and offsets, such as `max_of(step() * 4, 1m)`. */
import type { ArithmeticOperator, Duration } from "../ast.ts";
import { DURATION_MS_MAX } from "../duration.ts";
import { durationSeconds } from "../operators.ts";
import { formatSampleValue } from "../sample-value.ts";
import { numberOf } from "./scan.ts";
import { syntaxError } from "./syntax-error.ts";
import type { Positioned } from "./syntax-error.ts";
import type { TokenCursor } from "./token-cursor.ts";

/** A length is a range or the step of a subquery. Unlike an offset, it must be positive. */
export type DurationRole = "length" | "offset";

/** Validates a computed duration, and truncates it to milliseconds. */
export function toMilliseconds(at: Positioned, seconds: number, role: DurationRole): number {
  // Rounding to microseconds first keeps 1.001 s from becoming 1000 ms.
  const ms = Math.trunc(Math.round(seconds * 1e6) / 1000);
  if (Math.abs(ms) <= DURATION_MS_MAX && (role === "offset" || ms > 0)) return ms;
  const expected = `${role === "offset" ? "-292y" : "1ms"} to 292y`;
  throw syntaxError(
    at,
    `the duration is ${formatSampleValue(seconds)} seconds, expected ${expected}`,
  );
}

/** An offset ends before the first operator: `x offset 1m + 2` adds 2 to the values. */
export function parseDuration(cursor: TokenCursor, role: DurationRole): Duration {
  const start = cursor.peek();
  const duration = role === "offset" ? parseSigned(cursor, parseTerm) : parseSum(cursor);
  if (typeof duration === "number") toMilliseconds(start, duration, role);
  return duration;
}

type Rule = (cursor: TokenCursor) => Duration;

function parseSum(cursor: TokenCursor): Duration {
  return parseChain(cursor, ["+", "-"], parseProduct);
}

function parseProduct(cursor: TokenCursor): Duration {
  return parseChain(cursor, ["*", "/", "%"], () => parseSigned(cursor, parsePower));
}

function parseChain(cursor: TokenCursor, operators: ArithmeticOperator[], operand: Rule): Duration {
  const extend = (left: Duration): Duration => {
    const operator = cursor.accept(...operators);
    if (operator === undefined) return left;
    return cursor.nested(() => extend(fold({ operator, left, right: operand(cursor) })));
  };
  return extend(operand(cursor));
}

function parseSigned(cursor: TokenCursor, operand: Rule): Duration {
  return cursor.nested(() => {
    const sign = cursor.accept("+", "-");
    if (sign === undefined) return operand(cursor);
    return fold({ operator: sign, left: 0, right: parseSigned(cursor, operand) });
  });
}

function parsePower(cursor: TokenCursor): Duration {
  const left = parseTerm(cursor);
  if (!cursor.accept("^")) return left;
  return fold({ operator: "^", left, right: parseSigned(cursor, parsePower) });
}

function parseTerm(cursor: TokenCursor): Duration {
  if (cursor.peek().kind === "number") return numberOf(cursor.next());
  const start = cursor.accept("(", "step", "range", "min_of", "max_of");
  if (start === undefined) throw cursor.unexpected("a duration such as 5m");
  if (start === "step" || start === "range") {
    cursor.expect("(", ")");
    return start;
  }
  if (start === "(") return parseSumUntil(cursor, ")");
  cursor.expect("(");
  const left = parseSumUntil(cursor, ",");
  return fold({ operator: start, left, right: parseSumUntil(cursor, ")") });
}

function parseSumUntil(cursor: TokenCursor, symbol: string): Duration {
  const duration = parseSum(cursor);
  cursor.expect(symbol);
  return duration;
}

/** Computes constant durations at once, so that the parser can reject the invalid ones. */
function fold(duration: Extract<Duration, object>): Duration {
  const isConstant = typeof duration.left === "number" && typeof duration.right === "number";
  return isConstant ? durationSeconds(duration, { step: 0, range: 0 }) : duration;
}
