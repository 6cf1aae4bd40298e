import assert from "node:assert/strict";
import { test } from "node:test";
import { formatSoak } from "./soak.ts";
import { soakYear } from "./support/soak-year.ts";

test("soakYear() finds that memory and files have levelled off after two months", async () => {
  const figures = await soakYear({ scale: 0.1 });
  // Processor time is not checked, because it varies too much on a shared machine.
  const report = formatSoak("year", figures);
  for (const name of ["heap MB", "buffers MB"]) {
    assert.ok(Number(figures[`${name}, ratio`]) <= 1.1, report);
  }
  // The files have only about 3 MB. The data file grows in steps, by the pages of a whole flush,
  // and one such step is more than a tenth of that.
  const growth = Number(figures["files MB, day 91"]) - Number(figures["files MB, day 60"]);
  assert.ok(growth < 1, report);
});
