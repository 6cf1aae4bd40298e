import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../../test/support/real-server.ts";
import { formatSingleJobComparison } from "./compare-single.ts";
import { measureSingleJobs } from "./single-jobs.ts";

test("single jobs are handled once on both systems, and the table has their ratio", async (t) => {
  if (requireServer(t, "redis-server") === undefined) return;
  const how = { load: "idle", scale: 0.01 } as const;
  const cronosdb = await measureSingleJobs("cronosdb", how);
  const always = await measureSingleJobs("always", how);
  for (const { wrong, medianMs = 0 } of [cronosdb, always]) assert.ok(wrong === 0 && medianMs > 0);
  const rows = [{ load: "idle", cronosdb: { medianMs: 1 }, always: { medianMs: 4 } }] as const;
  assert.match(formatSingleJobComparison(rows), /median ms \| 1 \| 4 \| 0\.25 \|/);
});
