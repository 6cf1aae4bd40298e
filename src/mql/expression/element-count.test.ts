import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import { compileExpression } from "./compile-expression.ts";
import { parseElementCount, compileGroupElementLimit } from "./element-count.ts";

test("parseElementCount() takes whole numbers of any type", () => {
  assert.equal(parseElementCount(3), 3);
  assert.equal(parseElementCount(parseExtendedJson('{"$numberDecimal": "2.0"}')), 2);
  assert.throws(() => parseElementCount("3"), /must be of integral type, but found "3"/);
  assert.throws(() => parseElementCount(3.2), /must be of integral type, but found 3.2/);
  assert.throws(() => parseElementCount(0), /'n' must be greater than 0, found 0/);
});

test("compileGroupElementLimit() can depend on the key of the group", () => {
  const text = '{"$cond": [{"$eq": ["$state", "CA"]}, 10, 4]}';
  const count = compileGroupElementLimit(compileExpression(parseExtendedJson(text), { now: 0 }));
  assert.equal(count(new Map([["state", "CA"]])), 10);
  assert.equal(count(null), 4);
  assert.throws(() => count(undefined), /Can't refer to the group key/);
  assert.throws(
    () => compileGroupElementLimit(compileExpression(-1, { now: 0 })),
    /must be greater than 0/,
  );
});
