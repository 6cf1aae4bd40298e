import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../influxql/parse.ts";
import { lookbackWindowCount } from "./lookback-window-count.ts";

test("lookbackWindowCount() counts the windows that functions compare", () => {
  const cases = {
    "mean(v)": 0n,
    "abs(mean(v))": 0n,
    "difference(mean(v)) * 2": 1n,
    "moving_average(difference(sum(v)), 5)": 5n,
  };
  for (const [fields, count] of Object.entries(cases)) {
    const [plain, nested] = parseQuery(
      `SELECT ${fields} FROM cpu GROUP BY time(1m);
       SELECT max(x) FROM (SELECT ${fields} AS x FROM cpu GROUP BY time(1m)) GROUP BY time(1h)`,
    );
    assert.ok(plain?.kind === "select" && nested?.kind === "select");
    assert.equal(lookbackWindowCount(plain), count, fields);
    assert.equal(lookbackWindowCount(nested), count, fields);
  }
});
