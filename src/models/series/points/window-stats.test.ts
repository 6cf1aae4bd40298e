import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { policyWindowsKeyRange } from "../catalog/rows.ts";
import {
  emptyWindowStats,
  readWindowStats,
  readWindowsWithStats,
  writeWindowStats,
} from "./window-stats.ts";

test("writeWindowStats() round-trips, and stores no row for an empty window", async () => {
  const { shard } = await openTestShard();
  const at = { policyId: 3, startHour: -24 };
  const stats = {
    ...emptyWindowStats,
    points: 5,
    blocks: 2,
    bytes: 300,
    spans: 3,
    seals: 1,
    newest: 1,
  };
  shard.run((tx) => writeWindowStats(tx, at, stats));
  assert.deepEqual(readWindowStats(shard.tip, at), stats);
  assert.deepEqual(readWindowsWithStats(shard.tip, policyWindowsKeyRange(3)), [{ ...at, stats }]);
  shard.run((tx) => writeWindowStats(tx, at, emptyWindowStats));
  assert.deepEqual(readWindowsWithStats(shard.tip, policyWindowsKeyRange(3)), []);
  assert.deepEqual(readWindowStats(shard.tip, at), emptyWindowStats);
  await shard.close();
});
