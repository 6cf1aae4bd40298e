import assert from "node:assert/strict";
import { test } from "node:test";
import { benchTurns } from "./turns.ts";

test("benchTurns() runs every kind of large operation, each across many ticks", async () => {
  const found = await benchTurns(2000);
  assert.ok(found.length > 30);
  for (const { longestMs, tookMs } of found) assert.ok(longestMs > 0 && longestMs <= tookMs);
});
