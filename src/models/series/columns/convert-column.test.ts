import assert from "node:assert/strict";
import { test } from "node:test";
import { convertColumn, convertFieldValue } from "./convert-column.ts";
import { fieldTypeCodes } from "./field-type.ts";

test("convertFieldValue() parses numeric and boolean strings, but no other strings", () => {
  const { float, integer, string, boolean } = fieldTypeCodes;
  const cases = [
    [1.9, integer, 1],
    [-1.9, integer, -1],
    [1e300, integer, 2n ** 63n - 1n],
    [2n ** 60n, float, 2 ** 60],
    [2n ** 60n, string, "1152921504606846976"],
    [1.5, string, "1.5"],
    [true, string, "true"],
    [true, float, 1],
    [0, boolean, false],
    [-2, boolean, true],
    [" 7.5 ", float, 7.5],
    ["7.5", integer, 7],
    ["9007199254740993", integer, 9007199254740993n],
    ["5i", integer, 5],
    ["-1e3", float, -1000],
    ["T", boolean, true],
    ["FALSE", boolean, false],
    ["0x10", float, undefined],
    ["", float, undefined],
    ["1e999", float, undefined],
    ["yes", boolean, undefined],
    ["a", integer, undefined],
  ] as const;
  for (const [value, type, expected] of cases) {
    assert.equal(convertFieldValue(value, type), expected, `${String(value)} as ${type}`);
  }
});

test("convertColumn() omits values that cannot be converted", () => {
  const texts = { type: fieldTypeCodes.string, values: ["1", "x", "3"] } as const;
  assert.deepEqual(
    convertColumn({ ...texts, present: Uint8Array.of(1, 1, 0) }, fieldTypeCodes.float),
    {
      type: fieldTypeCodes.float,
      values: Float64Array.of(1, 0, 0),
      present: Uint8Array.of(1, 0, 0),
    },
  );
  assert.equal(convertColumn({ ...texts, present: Uint8Array.of(0, 1, 0) }, 1), undefined);
  const flags = { type: fieldTypeCodes.boolean, values: Uint8Array.of(1, 0), present: undefined };
  assert.deepEqual(convertColumn(flags, fieldTypeCodes.string)?.values, ["true", "false"]);
});
