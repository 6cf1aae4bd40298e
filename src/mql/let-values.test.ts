import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedDocument } from "../bson/extended-json.ts";
import { letValues } from "./let-values.ts";

const context = { now: 0 };

test("letValues() evaluates expressions, each with the variables before it", () => {
  const spec = parseExtendedDocument(`{"a": {"$literal": "$x"}, "b": {"$add": [1, 2]},
    "c": {"$multiply": ["$$b", 2]}, "d": "$$REMOVE"}`);
  const expected = new Map<string, unknown>([
    ["a", "$x"],
    ["b", 3],
    ["c", 6],
    ["d", undefined],
  ]);
  assert.deepEqual(letValues(spec, context), expected);
});

test("letValues() rejects field references and invalid variable names", () => {
  for (const spec of ['{"a": "$b"}', '{"a": "$$ROOT"}', '{"a": {"$add": ["$b", 1]}}']) {
    assert.throws(() => letValues(parseExtendedDocument(spec), context), /tried to access a field/);
  }
  const wrong = parseExtendedDocument('{"A": 1}');
  assert.throws(() => letValues(wrong, context), /'A' starts with an invalid character/);
});
