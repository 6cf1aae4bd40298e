import assert from "node:assert/strict";
import { test } from "node:test";
import { benchWorkflows, partNames, systemNames } from "./workflows.ts";

const counts = { long: 40, large: 5, short: 10, list: 300 };

for (const load of partNames) {
  test(`benchWorkflows() measures the part "${load}" and gets correct results`, async () => {
    const part = { load, count: counts[load] };
    const table = await benchWorkflows(part, { runs: 1, systems: systemNames });
    assert.match(table, /CPU ms[ \w]*(?: \| [0.]*[1-9][\d.,]*){2} \|/);
    assert.doesNotMatch(table, /^\|[^|]+\| - \|/m);
  });
}
