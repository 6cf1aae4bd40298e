import assert from "node:assert/strict";
import { test } from "node:test";
import { chooseSeed } from "./seed.ts";

function seedOf(environment: NodeJS.ProcessEnv, isSearch = false): number {
  return chooseSeed({ environment, isSearch, commit: () => "00000ff123456789" });
}

test("chooseSeed() takes TEST_SEED, else the commit in CI, else 1", () => {
  assert.equal(seedOf({}), 1);
  assert.equal(seedOf({ CI: "true" }), 255);
  assert.equal(seedOf({ CI: "true", TEST_SEED: "36" }, true), 36);
  for (const TEST_SEED of ["", "x", "-1", "1.5", "2147483648"]) {
    assert.throws(() => seedOf({ TEST_SEED }), /TEST_SEED must be an integer from 0 to/);
  }
});

test("chooseSeed() draws a new one for a search", () => {
  assert.ok(new Set([1, 2, 3].map(() => seedOf({ CI: "true" }, true))).size > 1);
});
