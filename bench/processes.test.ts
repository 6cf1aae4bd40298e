import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../test/support/real-server.ts";
import { benchProcesses } from "./processes.ts";
import { thisCheckout } from "./support/checkout.ts";
import { formatProcesses } from "./support/processes-table.ts";

test("benchProcesses() has every row, and no request fails while keys move", async (t) => {
  if (requireServer(t, "redis-benchmark") === undefined) return;
  const options = { runs: 1, scale: 0.02, counts: [2], isQuotaOptional: true };
  const result = await benchProcesses({ ...options, beside: thisCheckout });
  assert.ok((result.transactions ?? 0) > 0);
  assert.ok((result.moving?.requests ?? 0) > 0);
  assert.equal(result.moving?.failed, 0);
  for (const load of ["sets", "publishing", "jobs", "series", "documents"] as const) {
    const figures = Object.entries(result[load]?.[2] ?? {});
    assert.ok(figures.length > 0, `${load} has no figures for two processes`);
    for (const [name, value] of figures) assert.ok(value > 0, `${load}: ${name} is ${value}`);
  }
  const table = formatProcesses(result);
  assert.match(table, /transactions\/s over two shards/);
  assert.match(table, /a GET at depth 16 \| [\d.]+ µs direct/);
  assert.match(table, /one shard, SET\/s of processor time \| [\d,.]+ against [\d,.]+ at /);
  assert.doesNotMatch(table, /NaN|Infinity/);
});

test("formatProcesses() explains why a row has no measurement", () => {
  const table = formatProcesses({ sets: {}, publishing: {}, series: {}, oneShard: null });
  assert.equal(table.match(/needs the right to make cgroups/g)?.length, 5);
  assert.match(table, /one shard \| no figure: needs --beside/);
});
