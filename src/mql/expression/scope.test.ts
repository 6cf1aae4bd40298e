import assert from "node:assert/strict";
import { test } from "node:test";
import { createRootScope } from "./compile-expression.ts";

test("ExpressionScope computes an expensive constant once", () => {
  let calls = 0;
  const own = { isConstant: true, fields: new Set<string>(), evaluate: () => ++calls };
  const constant = createRootScope({ now: 0 }).operand(own);
  assert.deepEqual([constant.evaluate(new Map()), constant.evaluate(new Map())], [1, 1]);
});

test("ExpressionScope counts a folded constant as one node", () => {
  const scope = createRootScope({ now: 0 });
  scope.compile(["$a", [1, 2, [3, 4]]]);
  assert.equal(scope.work.nodes, 3);
});
