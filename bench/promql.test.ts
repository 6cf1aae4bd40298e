import assert from "node:assert/strict";
import { test } from "node:test";
import { benchPromql, promqlEngines } from "./promql.ts";
import { isInstalled } from "./support/metrics-engines.ts";

test("benchPromql() writes the fleet's metrics, and every query finds them", async () => {
  const engines = promqlEngines.filter(isInstalled);
  const table = await benchPromql({ engines, hosts: 2, hours: 0.5, runs: 1, settleMs: 1000 });
  assert.match(table, /^\| remote write, .* \| [\d.]+ \|/m);
  assert.match(table, /^\| queries, geometric mean, ms \| [\d.,]+ \|/m);
});
