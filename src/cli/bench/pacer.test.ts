import assert from "node:assert/strict";
import { test } from "node:test";
import { resolveBenchOptions } from "./bench-options.ts";
import { createPublishPacer } from "./pacer.ts";
import { EventDeliveryCounter } from "./event-delivery-counter.ts";

test("createPublishPacer() starts calls at its rate until the duration is over", async (t) => {
  let now = 0;
  t.mock.method(performance, "now", () => now);
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const options = resolveBenchOptions("lag", { rate: 5_000, batch: 100, durationMs: 300 });
  const next = createPublishPacer(options, new EventDeliveryCounter());
  const starts: number[] = [];
  const publishing = (async () => {
    while (await next()) starts.push(now);
  })();
  for (let ms = 0; ms < 300; ms++) {
    await new Promise(setImmediate);
    now++;
    t.mock.timers.tick(1);
  }
  await publishing;
  assert.deepEqual(
    starts,
    Array.from({ length: 15 }, (_, call) => call * 20),
  );
});
