import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../influxql/parse.ts";
import { printStatement } from "../../../influxql/print-statement.ts";
import { withoutFieldConditions } from "./unfiltered-statements.ts";

function wide(select: string): string | undefined {
  const [statement] = parseQuery(`${select} GROUP BY time(1m), host`);
  assert.ok(statement?.kind === "select");
  const all = withoutFieldConditions(statement, (name) => name === "v" || name === "w");
  return all.canLose ? printStatement(all.groups).replace("SELECT count(*) FROM ", "") : undefined;
}

test("withoutFieldConditions() leaves out conditions on values, and keeps those on tags", () => {
  const cases = {
    "SELECT sum(v) FROM cpu WHERE host = 'a'": undefined,
    "SELECT sum(v) FROM cpu WHERE v > 5": "cpu GROUP BY host",
    "SELECT non_negative_difference(sum(v)) FROM cpu": "cpu GROUP BY host",
    "SELECT sum(v) FROM cpu WHERE host = 'a' AND (v > 5 OR w = 1)":
      "cpu WHERE host = 'a' GROUP BY host",
    "SELECT sum(v) FROM cpu WHERE host = 'a' OR v > 5": "cpu GROUP BY host",
  };
  for (const [select, expected] of Object.entries(cases)) assert.equal(wide(select), expected);
  const nested = "SELECT max(x) FROM (SELECT v AS x, host FROM cpu WHERE v > 1) WHERE x > 2";
  assert.equal(wide(nested), "(SELECT * FROM cpu) GROUP BY host");
  const rates = "SELECT sum(x) FROM (SELECT non_negative_difference(v) AS x FROM cpu GROUP BY *)";
  assert.equal(wide(rates), "(SELECT * FROM cpu GROUP BY *) GROUP BY host");
});
