import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../../base/steps.ts";
import { HASH_STEP_BYTES, murmur64, murmur64InSteps } from "./murmur64.ts";

test("murmur64InSteps() agrees with murmur64() wherever the input ends", () => {
  for (const extra of [0, 1, 7, 8, 13]) {
    const bytes = Buffer.alloc(2 * HASH_STEP_BYTES + extra, "seven b");
    assert.deepEqual(finishSteps(murmur64InSteps(bytes, 5)), murmur64(bytes, 5));
  }
});
