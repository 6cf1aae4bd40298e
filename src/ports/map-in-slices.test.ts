import assert from "node:assert/strict";
import { test } from "node:test";
import { TickingClock } from "../../test/support/ticking-clock.ts";
import { mapAsyncInSlices, mapInSlices } from "./map-in-slices.ts";
import { SimulatedClock } from "./simulated-clock.ts";

const numbers = Array.from({ length: 500 }, (_, n) => n);

test("a long list is mapped in order, and pauses when its time is up", async () => {
  let pauses = 0;
  const options = { clock: new TickingClock(), onResume: () => void pauses++ };
  assert.deepEqual(
    await mapInSlices(options, numbers.slice(0, 10), (n) => n),
    numbers.slice(0, 10),
  );
  assert.equal(pauses, 0);
  assert.deepEqual(await mapInSlices(options, numbers, (_, index) => index), numbers);
  assert.ok(pauses >= 5, `${pauses} pauses`);
});

test("an error after a pause ends the mapping", async () => {
  let mapped = 0;
  const options = { clock: new TickingClock(), onResume: () => assert.fail("Closed") };
  await assert.rejects(
    mapInSlices(options, numbers, () => mapped++),
    /Closed/,
  );
  assert.ok(mapped < 100);
});

test("mapAsyncInSlices() keeps the order, and lets other work run", async () => {
  const clock = new SimulatedClock();
  const items = Array.from({ length: 3_000 }, (_, at) => at);
  let mapped = 0;
  let mappedBefore = 0;
  clock.soon(() => (mappedBefore = mapped));
  const results = await mapAsyncInSlices(clock, items, async () => mapped++);
  assert.deepEqual(results, items);
  assert.ok(mappedBefore > 0 && mappedBefore < items.length);
});
