import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { parseDecimal } from "../../bson/decimal-text.ts";
import { Double } from "../../bson/types.ts";
import {
  escapeSpreadsheetText,
  needsSpreadsheetEscape,
  unescapeSpreadsheetText,
} from "./spreadsheet-escape.ts";
import { parseCellValue } from "./cell-values.ts";

const numbers = [
  ["12.50", ".", 12.5],
  ["1,234.5", ".", 1234.5],
  ["1.234,5", ",", 1234.5],
  ["1\u00a0234,5", ",", 1234.5],
  ["-0,5", ",", -0.5],
  ["1234", undefined, 1234],
  ["1.25E+03", ".", 1250],
  ["9007199254740993", undefined, 9007199254740993n],
  ["\uff11\uff12.5", ".", 12.5],
  ["\u22125", undefined, -5],
  ["5.0", ".", new Double(5)],
  ["-inf", ".", -Infinity],
  ["0.30000000000000004", ".", 0.1 + 0.2],
  ["1.000000000000000056e-01", ".", 0.1],
  ["12345678901234567890.12", ".", parseDecimal("12345678901234567890.12")],
] as const;

test("parseCellValue() reads numbers as they are written in many countries", () => {
  for (const [text, decimal, value] of numbers) {
    assert.deepEqual(parseCellValue(text, { decimal }), { value }, text);
  }
});

test("parseCellValue() does not guess the meaning of ambiguous cells", () => {
  for (const text of ["1.234", "1,234", "1/2/2024"]) {
    assert.equal(Reflect.get(parseCellValue(text) ?? {}, "kind"), "unclear", text);
  }
});

test("parseCellValue() leaves codes, versions and words as they are", () => {
  for (const text of ["00123", "12345678901234567890", "1.2.3", "12,5,7", "Ann", "12 EUR"]) {
    assert.equal(parseCellValue(text), undefined, text);
  }
});

test("no exported string runs as a formula or is imported as another type", () => {
  const parts = [
    "'",
    "=",
    "+",
    "-",
    "@",
    "\t",
    "\n",
    "1",
    ".5",
    "a",
    "true",
    "null",
    " ",
    "{",
    "\uff1d",
  ];
  const texts = fc.oneof(
    fc.string(),
    fc.array(fc.constantFrom(...parts)).map((each) => each.join("")),
  );
  const isSame = (text: string): boolean => {
    const cell = escapeSpreadsheetText(text);
    assert.doesNotMatch(cell, /^[=+\-@\t\r\n\uff1d]/);
    if (cell === text) assert.equal(parseCellValue(cell), undefined);
    return (unescapeSpreadsheetText(cell) ?? cell) === text;
  };
  fc.assert(fc.property(texts, isSame), { numRuns: 2000 });
  assert.deepEqual(["'tis", "x-y", "=1"].map(needsSpreadsheetEscape), [false, false, true]);
});
