import assert from "node:assert/strict";
import { test } from "node:test";
import { formatShardComparison } from "./compare-shards.ts";

test("formatShardComparison() shows only the measurements that ran, with ratios to the first column", () => {
  const none = { throughput: [], forwarding: undefined, move: undefined };
  const throughput = [
    { processes: 1, sets: 1_000 },
    { processes: 2, sets: 1_800 },
  ];
  const scaled = "PROCESSES  1      2\nSET/s      1,000  1,800 (1.80 ×)";
  assert.equal(formatShardComparison({ ...none, throughput }), scaled);
  const uncounted = formatShardComparison({ ...none, forwarding: { SET: null, GET: null } });
  assert.match(uncounted, /^TWO PROCESSES\n.*SET.*not available.*\n.*GET.*not available.*$/);
});
