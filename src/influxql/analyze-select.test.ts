import assert from "node:assert/strict";
import { test } from "node:test";
import { MemorySelectData } from "../../test/support/influxql/memory-data.ts";
import { testSelectContext } from "../../test/support/influxql/select-testing.ts";
import { parseQuery } from "./parse.ts";
import { listResultGroups, findAffectedWindows } from "./analyze-select.ts";

test("findAffectedWindows() extends exactly to the neighboring values that functions compare", async () => {
  const data = new MemorySelectData();
  data.addPolicy("db", "rp");
  for (const time of [1, 31, 61, 91, 121]) data.write("db", "rp", `m,host=a v=1 ${time}`);
  const context = { ...testSelectContext(data), seamless: { from: 30n, to: 40n, gapNs: 100n } };
  const by = "FROM m GROUP BY time(10ns), host";
  const cases = {
    [`sum(v) ${by}`]: [30n, 40n],
    [`difference(sum(v)) ${by}`]: [30n, 70n],
    [`moving_average(sum(v), 3) ${by}`]: [30n, 100n],
    [`integral(v) ${by}`]: [0n, 70n],
    [`sum(v) ${by} FILL(previous)`]: [30n, 60n],
    [`sum(v) ${by} FILL(linear)`]: [10n, 60n],
  };
  for (const [text, [start, end]] of Object.entries(cases)) {
    const [select] = parseQuery(`SELECT ${text}`);
    assert.ok(select?.kind === "select");
    const groups = await listResultGroups(select, context);
    const reach = await findAffectedWindows(select, context, {
      span: { start: 30n, end: 40n },
      groups,
    });
    assert.deepEqual(
      reach.of([
        ["host", "a"],
        ["other", "x"],
      ]),
      { start, end },
      text,
    );
    assert.equal(reach.of([["host", "b"]]), undefined);
  }
});
