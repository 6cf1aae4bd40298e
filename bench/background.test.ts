import assert from "node:assert/strict";
import { test } from "node:test";
import { benchDue, benchIdle } from "./background.ts";
import { thisCheckout } from "./support/checkout.ts";

const options = { count: 5, waitMs: 3000, checkout: thisCheckout };

test("the background benchmark handles due jobs and schedules", async () => {
  for (const kind of ["jobs", "schedules"] as const) {
    const { handled, ms = -1 } = await benchDue(kind, options);
    assert.ok(handled === options.count && ms >= 0, `${handled} ${kind} after ${ms} ms`);
  }
});

test("the background benchmark measures an idle server", async () => {
  const { cpuPercent = -1 } = await benchIdle({ ...options, waitMs: 100 });
  assert.ok(cpuPercent >= 0);
});
