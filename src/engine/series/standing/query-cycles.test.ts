import assert from "node:assert/strict";
import { test } from "node:test";
import type { SelectStatement } from "../../../influxql/ast.ts";
import { parseQuery } from "../../../influxql/parse.ts";
import { QueriesBySource } from "../state/queries-by-source.ts";
import { readsOwnResults } from "./query-cycles.ts";

function query(from: string, into: string) {
  const [statement] = parseQuery(`SELECT max(v) AS v INTO d.p.${into} FROM d.p.${from}`);
  return statement?.kind === "select" ? statement : assert.fail();
}

function indexOf(queries: readonly SelectStatement[]) {
  return new QueriesBySource(queries.map((select) => ({ select })));
}

test("readsOwnResults() follows names and patterns", () => {
  const cases = [
    [[query("a", "b"), query("b", "c"), query("c", "a")], true],
    [[query("a", "b"), query("/^b/", "a")], true],
    [[query("a", ":MEASUREMENT")], true],
    [[query("a", "b"), query("b", "c"), query("/^x/", "a")], false],
  ] as const;
  for (const [queries, expected] of cases)
    assert.equal(readsOwnResults(queries[0], indexOf(queries)), expected);
});

test("readsOwnResults() does not compare each of many queries with all others", () => {
  let reads = 0;
  const queries = Array.from({ length: 300 }, (_, n) => {
    const { sources, ...rest } = query("cpu", `out${n}`);
    return {
      ...rest,
      get sources() {
        reads++;
        return sources;
      },
    };
  });
  const index = indexOf(queries);
  assert.ok(queries.every((each) => !readsOwnResults(each, index)));
  assert.ok(reads < 10 * queries.length, `${reads} reads`);
});
