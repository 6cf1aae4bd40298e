import assert from "node:assert/strict";
import { test } from "node:test";
import { processMemory } from "../../ports/memory-gauge.ts";
import { ResultSizeLimiter } from "./result-limit.ts";

test("ResultSizeLimiter refuses a large result whose reply would exhaust the memory", (t) => {
  const MiB = 2 ** 20;
  t.mock.method(processMemory, "wouldExhaust", (bytes: number) => bytes > 150 * MiB);
  const limit = new ResultSizeLimiter(Infinity);
  limit.add(40 * MiB);
  assert.throws(() => limit.add(20 * MiB), {
    code: "TOO_LARGE",
    message: /than the server has left/,
  });
});
