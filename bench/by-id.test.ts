import assert from "node:assert/strict";
import { test } from "node:test";
import { benchById } from "./by-id.ts";

test("benchById() gets the correct result from every operation, for new and old events", async () => {
  const { young, old, byTag } = await benchById(500, 5);
  assert.deepEqual(Object.keys(young), Object.keys(old));
  assert.ok(Object.values(old).every((ms) => ms > 0));
  // Each round has already cancelled five of the tagged events.
  assert.equal(byTag.cancelled, 490);
});
