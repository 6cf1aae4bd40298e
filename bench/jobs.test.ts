import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../test/support/real-server.ts";
import { benchJobs } from "./jobs.ts";

test("benchJobs() measures each workload and gets correct results", async (t) => {
  if (requireServer(t, "redis-server") === undefined) return;
  const table = await benchJobs({ runs: 1, scale: 0.001 });
  assert.equal(table.match(/^\| \w+\/s, (?:embedded|server) \| 0?\.?0*[1-9]/gm)?.length, 4);
  assert.match(table, /^\| MB with 1,000 sleeping runs \| [1-9]/m);
});
