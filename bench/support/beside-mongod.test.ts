import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../../test/support/real-server.ts";
import { compareWithMongod } from "./beside-mongod.ts";

test("compareWithMongod() has a row for each load", async (t) => {
  if (requireServer(t, "mongod") === undefined) return;
  const rows = ((await compareWithMongod(200)) ?? "").split("\n").slice(2);
  assert.equal(rows.length, 6);
  for (const row of rows) assert.match(row, /^\| [^|]+ \| \d[\d.,]* \| \d[\d.,]* \|/);
});
