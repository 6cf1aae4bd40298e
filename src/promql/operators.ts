/** The binary operators on numbers, and their use in durations. */
import type { Duration, ValueOperator } from "./ast.ts";

/** A comparison returns 1 or 0. */
export function applyOperator(operator: ValueOperator, left: number, right: number): number {
  switch (operator) {
    case "*":
      return left * right;
    case "/":
      return left / right;
    case "+":
      return left + right;
    case "-":
      return left - right;
    case ">":
      return left > right ? 1 : 0;
    case "<":
      return left < right ? 1 : 0;
    case "==":
      return left === right ? 1 : 0;
    case "!=":
      return left === right ? 0 : 1;
    case ">=":
      return left >= right ? 1 : 0;
    case "<=":
      return left <= right ? 1 : 0;
    case "%":
      return left % right;
    case "^":
      // IEEE 754 defines these powers as 1, whereas JavaScript returns NaN.
      return left === 1 || (left === -1 && Math.abs(right) === Infinity) ? 1 : left ** right;
    case "atan2":
      return Math.atan2(left, right);
  }
}

/** Computes a duration. The step and range of the query are in seconds too. */
export function durationSeconds(
  duration: Duration,
  query: { step: number; range: number },
): number {
  if (typeof duration === "number") return duration;
  if (typeof duration === "string") return query[duration];
  const left = durationSeconds(duration.left, query);
  const right = durationSeconds(duration.right, query);
  if (duration.operator === "min_of") return Math.min(left, right);
  if (duration.operator === "max_of") return Math.max(left, right);
  return applyOperator(duration.operator, left, right);
}
