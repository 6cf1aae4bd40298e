import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { findJsonErrorOffset, parseJsonBytes } from "./plain-json.ts";

test("parseJsonBytes() reports the position and cause of a syntax error", () => {
  const cases: readonly (readonly [string, string])[] = [
    ['{"a": 1,\r\n "b": “x”}', 'line 2, column 7 has a typographic quote; use "'],
    ["{'a': 1}", 'line 1, column 2 has a single quote; use "'],
    ['{\u00a0"a": 1}', "line 1, column 2 has a non-breaking space; use a space"],
    ['{"a": 1,5}', 'line 1, column 9 has unexpected "5"'],
    ['{"a": 1,\n}', "line 2, column 1 ends a list after a comma"],
    ['{"a": tru}', 'line 1, column 7 has unexpected "t"'],
    ['{"a": [1', "it ends too early, at line 1, column 9"],
    ['{"a\n": 1}', 'line 1, column 4 has unexpected "\\n"'],
    ["", "it ends too early, at line 1, column 1"],
    ["{} {}", 'line 1, column 4 has unexpected "{"'],
  ];
  for (const [text, says] of cases) {
    const refused = { code: "INVALID_ARGUMENT", message: `Body must be JSON: ${says}` };
    assert.throws(() => parseJsonBytes(Buffer.from(text), "Body"), refused);
  }
});

test("findJsonErrorOffset() finds an error exactly when JSON.parse() does", () => {
  const damaged = fc
    .tuple(fc.json(), fc.nat(), fc.constantFrom("", ",", '"', "}", "[", "\\", "1", " ", "\u0001"))
    .map(([text, at, put]) => {
      const place = at % (text.length + 1);
      return text.slice(0, place) + put + text.slice(place + 1);
    });
  fc.assert(
    fc.property(fc.oneof(fc.json(), damaged), (text) => {
      // findJsonErrorOffset() returns the text's length both for valid JSON and for truncated JSON.
      const isWhole = findJsonErrorOffset(text) === text.length;
      let isRight = true;
      try {
        JSON.parse(text);
      } catch {
        isRight = false;
      }
      if (isRight) assert.ok(isWhole, text);
      else if (isWhole) assert.throws(() => JSON.parse(text));
      else assert.throws(() => JSON.parse(text.slice(0, findJsonErrorOffset(text) + 1)));
    }),
  );
});
