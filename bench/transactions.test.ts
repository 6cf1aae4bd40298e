import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../test/support/real-server.ts";
import { benchTransactions } from "./transactions.ts";

test("benchTransactions() has a row for each system, and no money is lost", async (t) => {
  if (requireServer(t, "redis-server") === undefined) return;
  const table = await benchTransactions({ runs: 1, durationMs: 300 });
  for (const side of ["CronosDB, BEGIN", "CronosDB, WATCH", "Redis, WATCH"]) {
    assert.match(table, new RegExp(`^\\| ${side} \\| [1-9][\\d.,]* \\| \\d`, "m"));
  }
  assert.match(table, /^\| PostgreSQL \| (?:[1-9][\d.,]*|not installed) \|/m);
});
