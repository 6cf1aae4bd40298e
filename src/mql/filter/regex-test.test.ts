import assert from "node:assert/strict";
import { test } from "node:test";
import { BsonRegex, BsonSymbol } from "../../bson/types.ts";
import { encodeValue } from "../../bson/write.ts";
import { compileRegexTest } from "./regex-test.ts";

const texts = ["", "a", "ab", "xab", "xabx", "ab\n", "ab\n\n", "é", `${"long ".repeat(20)}ab`];

test("compileRegexTest() gives the same results with and without its fast path for literals", () => {
  for (const pattern of ["", "^", "$", "ab", "^ab", "ab$", "^ab$", "é", "^ab.*", "^$"]) {
    const plain = compileRegexTest(new BsonRegex(pattern, ""));
    // Wrapping the pattern in a group disables the fast path for literals.
    const compiled = compileRegexTest(new BsonRegex(`(?:${pattern})`, ""));
    for (const text of texts) {
      const { bytes, type, at } = encodeValue(text);
      assert.equal(plain(bytes, type, at), compiled(bytes, type, at), `/${pattern}/ on ${text}`);
    }
  }
});

test("compileRegexTest() finds symbols and the same expression, and no other types", () => {
  const isFound = compileRegexTest(new BsonRegex("^a", "i"));
  const values = [new BsonSymbol("Ab"), new BsonRegex("^a", "i"), new BsonRegex("^a", ""), 5, null];
  const found = values.map((value) => {
    const { bytes, type, at } = encodeValue(value);
    return isFound(bytes, type, at);
  });
  assert.deepEqual(found, [true, true, false, false, false]);
});
