import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { findDuplicateMember, withExactNumbers } from "./json-losses.ts";

test("JSON that JavaScript prints loses nothing", () => {
  const property = fc.property(fc.json(), (json) => {
    assert.equal(findDuplicateMember(json), undefined);
    assert.equal(withExactNumbers(json, assert.fail), json);
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(500, 20_000) });
});

test("long numbers become decimals, and repeated names are found", () => {
  const digits = "12345678901234567891";
  assert.equal(
    withExactNumbers(`[${digits}]`, () => {}),
    `[{"$numberDecimal":"${digits}"}]`,
  );
  assert.throws(() => withExactNumbers(`[${digits}${digits}]`, () => {}), /exceeds a decimal/);
  assert.equal(findDuplicateMember('{"a":{"b":1},"b":2,"a":3}'), "a");
});
