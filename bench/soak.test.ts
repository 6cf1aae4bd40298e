import assert from "node:assert/strict";
import { test } from "node:test";
import { formatSoak } from "./soak.ts";
import { soakYear } from "./support/soak-year.ts";

test("soakYear() finds that memory and files have levelled off after two months", async () => {
  const figures = await soakYear({ scale: 0.1 });
  // Processor time is not checked, because it varies too much on a shared machine.
  const report = formatSoak("year", figures);
  for (const name of ["heap MB", "buffers MB", "files MB"]) {
    assert.ok(Number(figures[`${name}, ratio`]) <= 1.1, report);
  }
});
