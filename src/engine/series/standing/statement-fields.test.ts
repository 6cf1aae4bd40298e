import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../influxql/parse.ts";
import { fieldNamesReadBy, fieldNamesWrittenBy } from "./statement-fields.ts";

test("fieldNamesReadBy() and fieldNamesWrittenBy() know the names, unless a pattern stands for them", () => {
  const cases = {
    "mean(v) AS m, max(w) FROM cpu WHERE x > 1": ["v,w,x", "m,max"],
    "sum(d) FROM (SELECT v AS d FROM cpu)": ["d,v", "sum"],
    "sum(d) FROM (SELECT * FROM cpu)": [undefined, "sum"],
    "mean(/v/) FROM cpu": [undefined, undefined],
  };
  for (const [text, expected] of Object.entries(cases)) {
    const [select] = parseQuery(`SELECT ${text}`);
    assert.ok(select?.kind === "select");
    const found = [fieldNamesReadBy(select), fieldNamesWrittenBy(select)];
    assert.deepEqual(
      found.map((names) => names && [...names].join()),
      expected,
      text,
    );
  }
});
