/** Implements the bitwise operators on integers. */
import { isInteger } from "../../../bson/arithmetic.ts";
import { isNumeric, typeNameOfValue } from "../../../bson/types.ts";
import { mqlError } from "../../mql-error.ts";
import { defineUnaryOperator, defineVariadicOperator } from "../operator.ts";
import type { OperatorCompiler, OperatorTable } from "../operator.ts";
import { isNullish } from "../scope.ts";
import type { ValueOrMissing } from "../scope.ts";

export const bitOperators: OperatorTable = {
  $bitAnd: combining(-1, (a, b) => a & b),
  $bitOr: combining(0, (a, b) => a | b),
  $bitXor: combining(0, (a, b) => a ^ b),
  $bitNot: defineUnaryOperator((value) => {
    if (isNullish(value)) return null;
    const whole = integerOf(value);
    if (whole === undefined) {
      const text = "$bitNot only supports int and long, not";
      throw mqlError("TypeMismatch", `${text}: ${typeNameOfValue(value)}.`);
    }
    return typeof whole === "number" ? ~whole : ~whole;
  }),
};

function integerOf(value: ValueOrMissing): number | bigint | undefined {
  return isNumeric(value) && isInteger(value) ? value : undefined;
}

/**
 * Declares a bitwise operator. The result is an int64 if any operand is an int64, and an int32
 * otherwise.
 */
function combining(none: number, combine: (a: bigint, b: bigint) => bigint): OperatorCompiler {
  return defineVariadicOperator((values, { name }) => {
    let result = BigInt(none);
    let isLong = false;
    for (const value of values) {
      if (isNullish(value)) return null;
      const whole = integerOf(value);
      if (whole === undefined) {
        throw mqlError("TypeMismatch", `${name} only supports int and long operands.`);
      }
      isLong ||= typeof whole === "bigint";
      result = combine(result, BigInt(whole));
    }
    return isLong ? result : Number(result);
  });
}
