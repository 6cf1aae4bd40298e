import assert from "node:assert/strict";
import { test } from "node:test";
import { until } from "../../test/support/until.ts";
import { SimulatedClock } from "./simulated-clock.ts";
import { SlicedPass } from "./sliced-pass.ts";

const cases = [
  { rule: "runs a short pass at once for each request", steps: 2, atOnce: 3, total: 3 },
  { rule: "repeats a long pass once for all requests during it", steps: 99, atOnce: 0, total: 2 },
  { rule: "ends a pass when it is closed", steps: 99, closes: true, atOnce: 0, total: 0 },
];

for (const { rule, steps, closes, atOnce, total } of cases) {
  test(`SlicedPass ${rule}`, async () => {
    let ended = 0;
    const pass = new SlicedPass(new SimulatedClock(), "testing", function* () {
      for (let step = 0; step < steps; step++) yield;
      ended++;
    });
    for (let count = 0; count < 3; count++) pass.request();
    assert.equal(ended, atOnce);
    if (closes === true) pass.close();
    await until(() => !pass.isRunning);
    assert.equal(ended, total);
  });
}
