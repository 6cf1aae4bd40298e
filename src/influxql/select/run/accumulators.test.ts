import assert from "node:assert/strict";
import { test } from "node:test";
import { MemorySelectData } from "../../../../test/support/influxql/memory-data.ts";
import { runQuery, testSelectContext } from "../../../../test/support/influxql/select-testing.ts";

test("sum() of integers is exact although a partial sum exceeds 2^53", async () => {
  const data = new MemorySelectData();
  data.addPolicy("db", "autogen");
  const values = [Number.MAX_SAFE_INTEGER, 778, -Number.MAX_SAFE_INTEGER];
  data.write("db", "autogen", values.map((value, time) => `m v=${value}i ${time}`).join("\n"));
  const lines = await runQuery("SELECT sum(v) FROM m", testSelectContext(data));
  assert.match(lines.join(), /\b778/);
});
