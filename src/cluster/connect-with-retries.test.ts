import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../base/errors.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { connectWithRetries } from "./connect-with-retries.ts";

test("connectWithRetries() waits for starting servers, and reports each problem once", async () => {
  const clock = new SimulatedClock();
  const warnings: string[] = [];
  const warn = (message: string): void => void warnings.push(message);
  let attempts = 0;
  const connecting = connectWithRetries(
    async () => {
      if (++attempts < 5) throw new CronosError("UNAVAILABLE", "No answer");
      return "connected";
    },
    { clock, warn },
  );
  await clock.advance(10_000);
  assert.equal(await connecting, "connected");
  assert.deepEqual(warnings, ["No answer. Trying again for 60 s"]);
});

test("connectWithRetries() gives up after a timeout, and at once on a permanent error", async () => {
  const clock = new SimulatedClock();
  const warn = (): void => {};
  const gone = connectWithRetries(
    async () => {
      throw new CronosError("UNAVAILABLE", "No answer");
    },
    { clock, warn },
  );
  const rejected = assert.rejects(gone, /No answer/);
  await clock.advance(61_000);
  await rejected;
  const wrong = connectWithRetries(
    async () => {
      throw new CronosError("INVALID_ARGUMENT", "Too old");
    },
    { clock, warn },
  );
  await assert.rejects(wrong, /Too old/);
});
