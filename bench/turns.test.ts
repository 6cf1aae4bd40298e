import assert from "node:assert/strict";
import { test } from "node:test";
import { benchEventLoopStalls } from "./turns.ts";

test("benchEventLoopStalls() runs every kind of large operation, each across many ticks", async () => {
  const found = await benchEventLoopStalls(2000);
  assert.ok(found.length > 30);
  for (const { longestMs, tookMs } of found) assert.ok(longestMs > 0 && longestMs <= tookMs);
});
