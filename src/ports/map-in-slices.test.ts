import assert from "node:assert/strict";
import { test } from "node:test";
import { TickingClock } from "../../test/support/ticking-clock.ts";
import { mapInSlices } from "./map-in-slices.ts";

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
