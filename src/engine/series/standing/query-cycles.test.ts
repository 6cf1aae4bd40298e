import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../influxql/parse.ts";
import { readsOwnResults } from "./query-cycles.ts";

function query(from: string, into: string) {
  const [statement] = parseQuery(`SELECT max(v) AS v INTO d.p.${into} FROM d.p.${from}`);
  return statement?.kind === "select" ? statement : assert.fail();
}

test("readsOwnResults() follows names and patterns", () => {
  const cases = [
    [[query("a", "b"), query("b", "c"), query("c", "a")], true],
    [[query("a", "b"), query("/^b/", "a")], true],
    [[query("a", ":MEASUREMENT")], true],
    [[query("a", "b"), query("b", "c"), query("/^x/", "a")], false],
  ] as const;
  for (const [queries, expected] of cases)
    assert.equal(readsOwnResults(queries[0], queries), expected);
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
  assert.ok(queries.every((each) => !readsOwnResults(each, queries)));
  assert.ok(reads < 10 * queries.length, `${reads} reads`);
});
