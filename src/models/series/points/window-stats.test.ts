import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { windowsOf } from "../catalog/rows.ts";
import { noStats, readStats, readWindows, writeStats } from "./window-stats.ts";

test("writeStats() round-trips, and stores no row for an empty window", async () => {
  const { shard } = await openTestShard();
  const at = { policyId: 3, startHour: -24 };
  const stats = { ...noStats, points: 5, blocks: 2, bytes: 300, spans: 3, seals: 1, newest: 1 };
  shard.run((tx) => writeStats(tx, at, stats));
  assert.deepEqual(readStats(shard.tip, at), stats);
  assert.deepEqual(readWindows(shard.tip, windowsOf(3)), [{ ...at, stats }]);
  shard.run((tx) => writeStats(tx, at, noStats));
  assert.deepEqual(readWindows(shard.tip, windowsOf(3)), []);
  assert.deepEqual(readStats(shard.tip, at), noStats);
  await shard.close();
});
