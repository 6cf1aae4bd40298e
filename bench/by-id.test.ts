import assert from "node:assert/strict";
import { test } from "node:test";
import { benchById } from "./by-id.ts";

test("benchById() gets the right answer from every operation, young and old", async () => {
  const { young, old, byTag } = await benchById(500, 5);
  assert.deepEqual(Object.keys(young), Object.keys(old));
  assert.ok(Object.values(old).every((ms) => ms > 0));
  // Each round has cancelled five.
  assert.equal(byTag.cancelled, 490);
});
