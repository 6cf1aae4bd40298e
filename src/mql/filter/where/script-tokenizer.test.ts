import assert from "node:assert/strict";
import { test } from "node:test";
import { BsonRegex } from "../../../bson/types.ts";
import { ScriptTokenizer } from "./script-tokenizer.ts";

test("ScriptTokenizer reads names, numbers, strings, punctuation and regular expressions", () => {
  const tokens = new ScriptTokenizer("a1 /* no */ !== .5e1 'x\\'\\u0041' // end");
  const all = Array.from({ length: 5 }, () => tokens.take().value);
  assert.deepEqual(all, ["a1", "!==", 5, "x'A", ""]);
  assert.deepEqual(new ScriptTokenizer("/a[/]b/gi").take().value, new BsonRegex("a[/]b", "i"));
  const division = new ScriptTokenizer("a /b/ 2");
  assert.deepEqual([division.take().value, division.take().value], ["a", "/"]);
});
