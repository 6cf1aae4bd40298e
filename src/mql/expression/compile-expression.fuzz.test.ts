import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isCronosError } from "../../base/errors.ts";
import { printExtendedValue } from "../../bson/extended-json.ts";
import type { BsonValue } from "../../bson/types.ts";
import { encodeDocument } from "../../bson/write.ts";
import { bsonDocuments, bsonValues } from "../../../test/support/bson-values.ts";
import { expressionDocuments, randomExpressions } from "../../../test/support/expression-shapes.ts";
import type { MqlDocument } from "../mql-document.ts";
import { mongoCodeOf } from "../mql-error.ts";
import { compileExpression } from "./compile-expression.ts";
import { expressionOperators } from "./operators/operators.ts";

const context = {
  now: 1_700_000_000_000,
  random: () => 0.5,
  variables: new Map<string, BsonValue>([
    ["this", [1, 2]],
    ["value", "text"],
  ]),
};

/** Formats the value or query error as text. Other exceptions propagate. */
function resultOf(expression: BsonValue, document: MqlDocument): string {
  try {
    const value = compileExpression(expression, context).evaluate(document, context.variables);
    return value === undefined ? "missing" : printExtendedValue(value, { isCanonical: true });
  } catch (error) {
    assert.ok(isCronosError(error) && mongoCodeOf(error) !== undefined, error as Error);
    return error.message;
  }
}

test("expressions finish quickly and give the same result for decoded and encoded documents", () => {
  fc.assert(
    fc.property(randomExpressions(), expressionDocuments, (expression, document) => {
      const start = performance.now();
      const result = resultOf(expression, document);
      assert.equal(resultOf(expression, encodeDocument(document)), result);
      assert.ok(performance.now() - start < 10_000);
    }),
    { numRuns: 20_000 },
  );
});

test("invalid arguments cause query errors", () => {
  const wrong = fc
    .tuple(fc.constantFrom(...expressionOperators.keys()), fc.oneof(bsonValues(), bsonDocuments(2)))
    .map(([name, argument]) => new Map([[name, argument]]));
  fc.assert(
    fc.property(wrong, (expression) => {
      resultOf(expression, new Map());
    }),
    { numRuns: 10_000 },
  );
});
