import assert from "node:assert/strict";
import { test } from "node:test";
import { caseVariantsOf, createRangeTest, charTestForUnicodeProperty } from "./char-set.ts";

test("createRangeTest() joins ranges that overlap or touch", () => {
  const has = createRangeTest([
    [7, 8],
    [1, 3],
    [2, 2],
    [4, 5],
  ]);
  assert.deepEqual([0, 1, 2, 3, 4, 5, 6, 7, 8, 9].filter(has), [1, 2, 3, 4, 5, 7, 8]);
});

test("caseVariantsOf() returns all case variants of a letter, given any of them", () => {
  for (const letters of ["kK\u212a", "sSſ", "σςΣ", "ßẞ", "iI", "ı", "İ", "𐐀𐐨", "𞤀𞤢", "1"]) {
    const points = Array.from(letters, (letter) => letter.codePointAt(0) as number);
    for (const point of points)
      assert.deepEqual(new Set(caseVariantsOf(point)), new Set(points), letters);
  }
});

test("charTestForUnicodeProperty() accepts only property names", () => {
  const names = ["L", "Ll", "Greek", "greek", "sc:Greek", "Xan", "Lu", "Han", "L}|.{1", "Nope"];
  const found = names.map((name) => charTestForUnicodeProperty(name)?.(0x3b1));
  assert.deepEqual(found, [true, true, true, true, true, true, false, false, undefined, undefined]);
});
