import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { decodeAsJson, decodeValue, encodeValue } from "./stored-values.ts";

const options = { seed: testSeed, numRuns: rounds(300, 100_000) };
const key = fc.constantFrom("$type", "$cronos", "value", "__proto__", "a");
const values = [fc.constantFrom("Date", "Map", "Object", "bigint", "typed", null, true), fc.nat()];

test("values keep their types, and JSON that looks like the encoding stays what it is", () => {
  const others = [
    fc.date({ noInvalidDate: true }),
    fc.bigInt(),
    fc.uint8Array(),
    fc.constantFrom(undefined, NaN),
  ];
  const typed = fc.anything({ key, values: [...values, ...others], withMap: true, withSet: true });
  const property = fc.property(typed, fc.anything({ key, values }), (value, json) => {
    assert.deepEqual(decodeValue(encodeValue("Value", value, true)), value);
    for (const plain of [json, { $cronos: "typed", value: json }]) {
      const stored = String(encodeValue("Value", plain));
      assert.deepEqual([decodeValue(stored), decodeAsJson(stored)], [plain, plain]);
      assert.doesNotThrow(() => decodeValue(JSON.stringify(plain)));
    }
  });
  fc.assert(property, options);
});
