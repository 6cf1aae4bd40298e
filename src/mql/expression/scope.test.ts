import assert from "node:assert/strict";
import { test } from "node:test";
import { scopeOf } from "./compile-expression.ts";

test("Scope computes an expensive constant once", () => {
  let calls = 0;
  const own = { isConstant: true, fields: new Set<string>(), evaluate: () => ++calls };
  const constant = scopeOf({ now: 0 }).operand(own);
  assert.deepEqual([constant.evaluate(new Map()), constant.evaluate(new Map())], [1, 1]);
});

test("Scope counts a folded constant as one node", () => {
  const scope = scopeOf({ now: 0 });
  scope.compile(["$a", [1, 2, [3, 4]]]);
  assert.equal(scope.work.nodes, 3);
});
