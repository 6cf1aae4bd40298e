/**
 * Builds the closures for binary operators. Each operator has a separate function, so that V8 can
 * inline the common case of two numbers.
 */
import {
  add,
  concatenate,
  divide,
  equals,
  isLessOrEqual,
  isLess,
  modulo,
  multiply,
  exponentiate,
  subtract,
} from "../runtime/operators.ts";
import type { SourceLocation } from "../runtime/state.ts";
import { isTruthy } from "../runtime/values.ts";
import type { CompiledExpression } from "./scope.ts";

type OperatorCompiler = (
  left: CompiledExpression,
  right: CompiledExpression,
  site: SourceLocation,
) => CompiledExpression;

export const binaryOperatorCompilers: Readonly<Record<string, OperatorCompiler>> = {
  "+": (left, right, site) => (frame) => {
    const a = left(frame);
    const b = right(frame);
    return typeof a === "number" && typeof b === "number" ? a + b : add(a, b, site);
  },
  "-": (left, right, site) => (frame) => {
    const a = left(frame);
    const b = right(frame);
    return typeof a === "number" && typeof b === "number" ? a - b : subtract(a, b, site);
  },
  "*": (left, right, site) => (frame) => {
    const a = left(frame);
    const b = right(frame);
    return typeof a === "number" && typeof b === "number" ? a * b : multiply(a, b, site);
  },
  "/": (left, right, site) => (frame) => {
    const a = left(frame);
    const b = right(frame);
    return typeof a === "number" && typeof b === "number" ? a / b : divide(a, b, site);
  },
  "%": (left, right, site) => (frame) => modulo(left(frame), right(frame), site),
  "^": (left, right, site) => (frame) => exponentiate(left(frame), right(frame), site),
  "..": (left, right, site) => (frame) => concatenate(left(frame), right(frame), site),
  "==": (left, right, site) => (frame) => equals(left(frame), right(frame), site),
  "~=": (left, right, site) => (frame) => !equals(left(frame), right(frame), site),
  "<": (left, right, site) => (frame) => isLess(left(frame), right(frame), site),
  "<=": (left, right, site) => (frame) => isLessOrEqual(left(frame), right(frame), site),
  ">": (left, right, site) => (frame) => {
    const a = left(frame);
    return isLess(right(frame), a, site);
  },
  ">=": (left, right, site) => (frame) => {
    const a = left(frame);
    return isLessOrEqual(right(frame), a, site);
  },
  and: (left, right) => (frame) => {
    const a = left(frame);
    return isTruthy(a) ? right(frame) : a;
  },
  or: (left, right) => (frame) => {
    const a = left(frame);
    return isTruthy(a) ? a : right(frame);
  },
};
