import assert from "node:assert/strict";
import { test } from "node:test";
import { compileExpression } from "../compile-expression.ts";
import { checkExpressionCases } from "../test-cases.ts";

test("$rand is evaluated for each document", () => {
  let calls = 0;
  const context = { now: 0, random: () => ++calls / 10 };
  const expression = compileExpression(new Map([["$rand", new Map()]]), context);
  assert.equal(expression.evaluate(new Map()), 0.1);
  assert.equal(expression.evaluate(new Map()), 0.2);
});

test("$meta reads the metadata that stages attach to a document", () => {
  const expression = compileExpression(new Map([["$meta", "textScore"]]), { now: 0 });
  assert.equal(expression.evaluate(new Map(), new Map([["meta.textScore", 1.5]])), 1.5);
  assert.equal(expression.evaluate(new Map()), undefined);
});

test("operators that need JavaScript report that it is not supported", () => {
  checkExpressionCases([
    [
      '{"$function": {"body": "f", "args": [], "lang": "js"}}',
      "{}",
      "115 $function is not supported: the server runs no JavaScript",
    ],
    ['{"$meta": "x"}', "{}", "17308 Unsupported argument to $meta: x"],
  ]);
});
