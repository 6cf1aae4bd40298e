/** Helpers for table-driven tests of expressions. All three columns are extended JSON. */
import assert from "node:assert/strict";
import {
  parseExtendedDocument,
  parseExtendedJson,
  printExtendedValue,
} from "../../bson/extended-json.ts";
import { encodeDocument } from "../../bson/write.ts";
import { isCronosError } from "../../base/errors.ts";
import { mongoCodeOf } from "../mql-error.ts";
import type { QueryContext } from "../query-context.ts";
import { compileExpression } from "./compile-expression.ts";
import type { ValueOrMissing } from "./scope.ts";

/**
 * An expression, an input document and the expected result. The result can also be "missing", or an
 * error's code and message, such as "16610 can't $mod by zero". Numeric types matter: 1, 1.0 and
 * {"$numberLong": "1"} are different.
 */
export type ExpressionCase = readonly [expression: string, document: string, result: string];

const context: QueryContext = { now: Date.UTC(2024, 1, 29), random: () => 0.25 };

/** Runs each case on both the encoded and the decoded document. */
export function checkExpressionCases(
  cases: readonly ExpressionCase[],
  options: Partial<QueryContext> = {},
): void {
  for (const [expression, document, expected] of cases) {
    const values = parseExtendedDocument(document);
    for (const form of [encodeDocument(values), values]) {
      const result = formatResultOrError(() => {
        const parsed = parseExtendedJson(expression);
        return compileExpression(parsed, { ...context, ...options }).evaluate(form);
      });
      const isText = expected === "missing" || /^\d+ /.test(expected);
      const wanted = isText ? expected : formatResultOrError(() => parseExtendedJson(expected));
      assert.equal(result, wanted, `${expression} of ${document}`);
    }
  }
}

/**
 * Returns the result of `evaluate` as canonical extended JSON, or the code and message of its
 * error.
 */
export function formatResultOrError(evaluate: () => ValueOrMissing): string {
  try {
    const value = evaluate();
    return value === undefined ? "missing" : printExtendedValue(value, { isCanonical: true });
  } catch (error) {
    if (!isCronosError(error)) throw error;
    return `${mongoCodeOf(error)} ${error.message}`;
  }
}
