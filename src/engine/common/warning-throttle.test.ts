import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { open } from "../open/open.ts";
import { WarningThrottle } from "./warning-throttle.ts";

test("WarningThrottle logs each kind once a minute, with the number suppressed", async () => {
  const clock = new SimulatedClock();
  const reported: string[] = [];
  const warnings = new WarningThrottle({ clock, warn: (message) => reported.push(message) });
  for (const message of ["a", "b", "c"]) warnings.warn("one", message);
  warnings.warn("other", "d");
  await clock.advance(60_000);
  warnings.warn("one", "e");
  await clock.advance(60_000);
  warnings.warn("one", "f");
  assert.deepEqual(reported, ["a", "d", "e (and 2 more since the last such line)", "f"]);
});

test("idle transaction timeouts are logged once but all counted", async () => {
  const warnings: string[] = [];
  const counted: string[] = [];
  const metrics = { count: (counter: string) => void counted.push(counter), observe: () => {} };
  const db = await open(":memory:", { warn: (message) => warnings.push(message), metrics });
  for (let n = 0; n < 3; n++) await db.converse().begin();
  await db.clock.advance(60_000);
  assert.deepEqual(warnings, ["Transaction was rolled back: it was idle for 60 s"]);
  assert.equal(counted.filter((counter) => counter === "transactionTimeouts").length, 3);
  await db.close();
});
