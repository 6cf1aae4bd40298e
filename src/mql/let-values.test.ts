import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../bson/extended-json.ts";
import { evaluateLetVariables } from "./let-values.ts";

const context = { now: 0 };

test("evaluateLetVariables() evaluates expressions, each with the variables before it", () => {
  const spec = parseExtendedDocument(`{"a": {"$literal": "$x"}, "b": {"$add": [1, 2]},
    "c": {"$multiply": ["$$b", 2]}, "d": "$$REMOVE"}`);
  const expected = new Map<string, unknown>([
    ["a", "$x"],
    ["b", 3],
    ["c", 6],
    ["d", undefined],
  ]);
  assert.deepEqual(evaluateLetVariables(spec, context), expected);
});

test("evaluateLetVariables() rejects field references and invalid variable names", () => {
  for (const spec of ['{"a": "$b"}', '{"a": "$$ROOT"}', '{"a": {"$add": ["$b", 1]}}']) {
    assert.throws(
      () => evaluateLetVariables(parseExtendedDocument(spec), context),
      /tried to access a field/,
    );
  }
  const wrong = parseExtendedDocument('{"A": 1}');
  assert.throws(() => evaluateLetVariables(wrong, context), /'A' starts with an invalid character/);
});
