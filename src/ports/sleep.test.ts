import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "./simulated-clock.ts";
import { sleep, awaitWithTimeout } from "./sleep.ts";

test("awaitWithTimeout() returns the result or error of work that ends in time, else undefined", async () => {
  const clock = new SimulatedClock(0);
  const succeed = (ms: number) => sleep(clock, ms).then(() => clock.now());
  const fail = (ms: number) => sleep(clock, ms).then(() => Promise.reject(new Error("failed")));
  const works = [succeed(99), succeed(101), fail(99), fail(101)];
  const results = Promise.all(
    works.map((work) => awaitWithTimeout(clock, 100, work).catch(String)),
  );
  await clock.advance(200);
  assert.deepEqual(await results, [99, undefined, "Error: failed", undefined]);
});
