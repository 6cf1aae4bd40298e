import assert from "node:assert/strict";
import { test } from "node:test";
import { waitForIdle } from "../../test/support/engine-fixture.ts";
import { CronosError } from "../base/errors.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { retryUntilAvailable } from "./until-available.ts";

const HOUR_MS = 3_600_000;
const unavailable = new CronosError("UNAVAILABLE", "No leader");

test("a refused call is repeated while a simulated clock advances, with backoff", async () => {
  const clock = new SimulatedClock(0);
  let attempts = 0;
  const call = async () => {
    attempts++;
    if (clock.now() < HOUR_MS) throw unavailable;
    return clock.now();
  };
  const succeededAt = retryUntilAvailable({ clock }, call, {});
  await waitForIdle();
  await clock.advance(24 * HOUR_MS);
  assert.ok((await succeededAt) < 3 * HOUR_MS);
  assert.ok(attempts < 100, `${attempts} attempts`);
});

test("a refused call is repeated while a simulated clock stands still", async () => {
  let attempts = 0;
  const call = async () => {
    if (++attempts === 1) throw unavailable;
    return attempts;
  };
  assert.equal(await retryUntilAvailable({ clock: new SimulatedClock(0) }, call, {}), 2);
});
