/** Tests the printing of the paths and clauses of SELECT. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { printLimitOrOffsetClause, printMeasurement, printIntoTarget } from "./print-select.ts";

const base = { database: "", policy: "", name: "m" } as const;

test("printMeasurement() omits empty parts", () => {
  const rest = { kind: "measurement", regex: undefined, alias: "" } as const;
  assert.equal(printMeasurement({ ...base, ...rest }), "m");
  assert.equal(printMeasurement({ ...base, ...rest, database: "d" }), "d..m");
  assert.equal(printMeasurement({ ...base, ...rest, policy: "p q", alias: "x" }), '"p q".m AS x');
  const regex = { kind: "regex", source: "a/b" } as const;
  assert.equal(printMeasurement({ ...base, ...rest, name: "", regex }), "/a\\/b/");
});

test("printIntoTarget() writes the :MEASUREMENT placeholder", () => {
  assert.equal(
    printIntoTarget({ ...base, policy: "p", name: "", isSameName: true }),
    "p.:MEASUREMENT",
  );
});

test("printLimitOrOffsetClause() omits a count of 0", () => {
  assert.deepEqual(
    [printLimitOrOffsetClause("LIMIT", 0), printLimitOrOffsetClause("LIMIT", 3)],
    ["", " LIMIT 3"],
  );
});
