import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { scenarioPause } from "../../test/support/scenario-pause.ts";
import { RealClock } from "./real-clock.ts";

/**
 * Node runs timers in order of due time, even when they are late. All earlier timers have therefore
 * run after this pause, so machine load is not mistaken for lateness.
 */
async function passTimers(ms: number): Promise<void> {
  await scenarioPause(ms);
  await new Promise(setImmediate);
}

test("at() follows a wall clock that is stepped forward within 250 ms", async () => {
  let stepMs = 0;
  const clock = new RealClock(() => Date.now() + stepMs);
  let fired = false;
  clock.at(clock.now() + 3_600_000, () => {
    fired = true;
  });
  stepMs = 3_600_000;
  await passTimers(250);
  assert.equal(fired, true);
});

test("at() waits when the wall clock is stepped back", async () => {
  let stepMs = 0;
  const clock = new RealClock(() => Date.now() + stepMs);
  let fired = false;
  clock.at(clock.now() + 10, () => {
    fired = true;
  });
  stepMs = -60_000;
  await passTimers(40);
  assert.equal(fired, false);
});

// Use a child process, because the test runner treats every uncaught exception as a failure.
test("at() keeps the other timers when one throws, and timers do not keep the process alive", () => {
  const script = `
    const { RealClock } = await import(${JSON.stringify(import.meta.resolve("./real-clock.js"))});
    process.on("uncaughtException", (error) => console.log(error.message));
    const clock = new RealClock();
    const alive = clock.keepAlive();
    const due = clock.now() + 1;
    clock.at(due, () => { throw new Error("boom"); });
    clock.at(due, () => { console.log("other"); alive.cancel(); });
    clock.at(due + 3_600_000, () => console.log("too late"));
    clock.after(3_600_000, () => console.log("too late"));
  `;
  const arguments_ = ["--input-type=module", "--eval", script];
  const run = spawnSync(process.execPath, arguments_, { encoding: "utf8", timeout: 60_000 });
  assert.deepEqual([run.stdout, run.status], ["boom\nother\n", 0]);
});
