import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../test/support/real-server.ts";
import { benchProcesses, formatProcesses } from "./processes.ts";

test("benchProcesses() has every row, and no request fails while keys move", async (t) => {
  if (requireServer(t, "redis-benchmark") === undefined) return;
  const result = await benchProcesses({ runs: 1, scale: 0.02, counts: [2] });
  assert.ok((result.pair["transactions"] ?? 0) > 0);
  assert.ok((result.moving["requests"] ?? 0) > 0);
  assert.equal(result.moving["failed"], 0);
  // Both need the right to make cgroups.
  assert.deepEqual(Object.keys(result.series), Object.keys(result.scaling));
  assert.match(formatProcesses(result), /transactions\/s over two shards/);
});
