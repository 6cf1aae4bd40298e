import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDecimal, printDecimal } from "./decimal-text.ts";

const nines = "9".repeat(34);

/** Each case has an input and its printed form. A case without a printed form is invalid input. */
const cases: readonly (readonly [string, string | undefined])[] = [
  ["0", "0"],
  ["-0", "-0"],
  ["0.00", "0.00"],
  ["0E+3", "0E+3"],
  ["1.20", "1.20"],
  ["+5", "5"],
  [".5", "0.5"],
  ["5.", "5"],
  ["0012.50", "12.50"],
  ["1e3", "1E+3"],
  ["1.5e3", "1.5E+3"],
  ["1.500e3", "1500"],
  ["0.000001", "0.000001"],
  ["0.0000001", "1E-7"],
  ["0.00000012", "1.2E-7"],
  ["-12E-10", "-1.2E-9"],
  ["nan", "NaN"],
  ["-NaN", "NaN"],
  ["inf", "Infinity"],
  ["-Infinity", "-Infinity"],
  [nines, nines],
  [`${nines}5`, "1.000000000000000000000000000000000E+35"],
  [`${nines}4`, `9.${nines.slice(1)}E+34`],
  // An exact tie rounds to the even digit; anything above the tie rounds up.
  ["10000000000000000000000000000000005", "1.000000000000000000000000000000000E+34"],
  ["10000000000000000000000000000000015", "1.000000000000000000000000000000002E+34"],
  ["10000000000000000000000000000000005.000000000001", "1.000000000000000000000000000000001E+34"],
  [`1${"0".repeat(33)}5${"0".repeat(5000)}1`, "1.000000000000000000000000000000001E+5035"],
  // An exponent above the maximum of 6111 is converted to trailing zeros if they fit.
  ["1E+6112", "1.0E+6112"],
  ["1E+6144", "1.000000000000000000000000000000000E+6144"],
  ["1E+6145", "Infinity"],
  ["-1E+99999999999", "-Infinity"],
  ["0E+99999", "0E+6111"],
  ["1E-6176", "1E-6176"],
  ["15E-6177", "2E-6176"],
  ["5E-6177", "0E-6176"],
  ["51E-6178", "1E-6176"],
  ["1E-99999999999", "0E-6176"],
  ["", undefined],
  [".", undefined],
  ["-", undefined],
  ["1e", undefined],
  ["1 ", undefined],
  ["0x10", undefined],
  ["1.2.3", undefined],
];

test("parseDecimal() and printDecimal() follow the standard", () => {
  for (const [text, expected] of cases) {
    const value = parseDecimal(text);
    assert.equal(value === undefined ? undefined : printDecimal(value), expected, text);
  }
});

test("parseDecimal() handles a million digits quickly", () => {
  const value = parseDecimal(`0.${"7".repeat(1_000_000)}`);
  assert.equal(value && printDecimal(value), `0.${"7".repeat(33)}8`);
});
