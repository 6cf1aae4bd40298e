/** Validates the parameter `n` of operators such as $firstN and $topN. */
import { isInt64 } from "../../base/bigints.ts";
import { toExactBigInt } from "../../bson/arithmetic.ts";
import { isDocument, isNumeric } from "../../bson/types.ts";
import type { BsonValue } from "../../bson/types.ts";
import { mqlError } from "../mql-error.ts";
import { formatValueForError } from "../format-value-for-error.ts";
import type { Expression } from "./expression.ts";
import type { ValueOrMissing } from "./scope.ts";

export const nAndInputParameterSpec = {
  required: ["n", "input"],
  codes: { notDocument: 5787801, unknown: 5787901, missing: [5787906, 5787907] },
} as const;

/** Returns the value of `n`. Throws unless it is a positive integer. */
export function parseElementCount(value: ValueOrMissing): number {
  if (!isNumeric(value)) {
    const text = "Value for 'n' must be of integral type, but found";
    throw mqlError(5787902, `${text} ${formatValueForError(value)}`);
  }
  const count = toExactBigInt(value);
  if (count === undefined || !isInt64(count)) {
    const text = "Value for 'n' must be of integral type, but found";
    throw mqlError(5787903, `${text} ${formatValueForError(value)}`);
  }
  if (count > 0n) return Number(count);
  throw mqlError(5787908, `'n' must be greater than 0, found ${count}`);
}

/** Returns the value of `n` for a group. In $group, `n` can depend on the group key. */
export type GroupElementLimitResolver = (key: BsonValue | undefined) => number;

export function compileGroupElementLimit(expression: Expression): GroupElementLimitResolver {
  if (expression.isConstant) {
    const count = parseElementCount(expression.evaluate(new Map()));
    return () => count;
  }
  return (key) => {
    if (key === undefined) {
      throw mqlError(4544714, "Can't refer to the group key in $bucketAuto");
    }
    return parseElementCount(expression.evaluate(isDocument(key) ? key : new Map()));
  };
}
