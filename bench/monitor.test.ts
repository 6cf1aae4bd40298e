import assert from "node:assert/strict";
import { test } from "node:test";
import { benchMonitor } from "./monitor.ts";

test("benchMonitor() gets a response from every route", async () => {
  const table = await benchMonitor(1000, 1);
  assert.match(table, /^\| \/events\?id=pending-7 \|.* \| 1 \|$/m);
  assert.match(table, /^\| \/dead-letters \|.* \| 10 \|$/m);
});
