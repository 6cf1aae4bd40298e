import assert from "node:assert/strict";
import { test } from "node:test";
import { testSelectContext, runQuery } from "../../../test/support/influxql/select-testing.ts";
import { MemorySelectData } from "../../../test/support/influxql/memory-data.ts";
import { functionNames } from "./function-traits.ts";

/** The additional arguments of the functions that take more than one. */
const more: Readonly<Record<string, string>> = {
  percentile: ", 50",
  sample: ", 1",
  top: ", 1",
  bottom: ", 1",
  histogram: ", 1",
  moving_average: ", 2",
};

test("every function in the table can be used, and no other", async () => {
  const data = new MemorySelectData();
  data.addPolicy("db", "autogen");
  data.write("db", "autogen", "m v=1 1\nm v=2 2\nm v=4 3");
  const context = testSelectContext(data);
  for (const name of functionNames) {
    const isIndicator = /exponential|relative|kaufmans|chande/.test(name);
    const isForecast = name.startsWith("holt_winters");
    const query = isForecast
      ? `SELECT ${name}(mean(v), 1, 0) FROM m WHERE time < 4 GROUP BY time(1ns)`
      : `SELECT ${name}(v${isIndicator ? ", 1" : (more[name] ?? "")}) FROM m`;
    const lines = await runQuery(query, context);
    assert.doesNotMatch(lines.join("\n"), /error|undefined function/i, query);
    assert.ok(lines.length > 0, query);
  }
  for (const name of ["bucket_start", "__proto__", "constructor"]) {
    const lines = await runQuery(`SELECT ${name}(v, 1) FROM m`, context);
    assert.ok(lines.join().includes(`undefined function ${name}()`), name);
  }
});
