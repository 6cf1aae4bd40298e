/** Converts operator arguments to integers. */
import { toExactBigInt } from "../../bson/arithmetic.ts";
import { isInt32, isNumeric } from "../../bson/types.ts";
import type { ValueOrMissing } from "./scope.ts";

/** Returns the value if it is a 32-bit integer of any numeric type, and undefined otherwise. */
export function toInt32IfExact(value: ValueOrMissing): number | undefined {
  if (typeof value === "number") return isInt32(value + 0) ? value + 0 : undefined;
  const whole = isNumeric(value) ? toExactBigInt(value) : undefined;
  return whole !== undefined && isInt32(Number(whole)) ? Number(whole) : undefined;
}
