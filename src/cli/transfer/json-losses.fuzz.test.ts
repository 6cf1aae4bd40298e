import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { findDuplicateJsonKey, wrapInexactNumbersAsDecimals } from "./json-losses.ts";

test("JSON that JavaScript prints loses nothing", () => {
  const property = fc.property(fc.json(), (json) => {
    assert.equal(findDuplicateJsonKey(json), undefined);
    assert.equal(wrapInexactNumbersAsDecimals(json, assert.fail), json);
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(500, 20_000) });
});

test("long numbers become decimals, and repeated names are found", () => {
  const digits = "12345678901234567891";
  assert.equal(
    wrapInexactNumbersAsDecimals(`[${digits}]`, () => {}),
    `[{"$numberDecimal":"${digits}"}]`,
  );
  assert.throws(
    () => wrapInexactNumbersAsDecimals(`[${digits}${digits}]`, () => {}),
    /exceeds a decimal/,
  );
  assert.equal(findDuplicateJsonKey('{"a":{"b":1},"b":2,"a":3}'), "a");
});
