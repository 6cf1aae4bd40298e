import assert from "node:assert/strict";
import { test } from "node:test";
import { readOtlpAttributes, asMessage } from "./values.ts";

test("readOtlpAttributes() returns every kind of value as text", () => {
  const cases = [
    [{ string_value: 'a"' }, 'a"'],
    [{ intValue: "-9223372036854775808" }, "-9223372036854775808"],
    [{ doubleValue: 0.5 }, "0.5"],
    [{ bytesValue: "AQI=" }, "AQI="],
    [{ kvlistValue: { values: [{ key: "k", value: { boolValue: false } }] } }, '{"k":false}'],
    [{}, ""],
  ] as const;
  for (const [value, text] of cases) {
    const message = asMessage({ attributes: [{ key: "a", value }] }, "point");
    assert.deepEqual(readOtlpAttributes(message), [["a", text]]);
  }
});
