import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../test/support/real-server.ts";
import { benchProcesses } from "./processes.ts";
import { thisCheckout } from "./support/checkout.ts";
import { formatProcesses } from "./support/processes-table.ts";

test("benchProcesses() has every row, and no request fails while keys move", async (t) => {
  if (requireServer(t, "redis-benchmark") === undefined) return;
  const result = await benchProcesses({ runs: 1, scale: 0.02, counts: [2], beside: thisCheckout });
  assert.ok((result.transactions ?? 0) > 0);
  assert.ok((result.moving?.requests ?? 0) > 0);
  assert.equal(result.moving?.failed, 0);
  // Both need the right to make cgroups.
  assert.deepEqual(Object.keys(result.series ?? {}), Object.keys(result.sets ?? {}));
  const table = formatProcesses(result);
  assert.match(table, /transactions\/s over two shards/);
  assert.match(table, /a GET at depth 16 \| [\d.]+ µs direct/);
  assert.match(table, /one shard, SET\/s \| [\d,.]+ against [\d,.]+ at /);
  assert.doesNotMatch(table, /NaN|Infinity/);
});

test("formatProcesses() says what a row without a figure needs", () => {
  const table = formatProcesses({ sets: {}, publishing: {}, series: {}, oneShard: null });
  assert.equal(table.match(/needs the right to make cgroups/g)?.length, 5);
  assert.match(table, /one shard \| no figure: needs --beside/);
});
