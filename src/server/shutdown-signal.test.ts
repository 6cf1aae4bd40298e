import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { waitForShutdownSignal } from "./shutdown-signal.ts";

test("waitForShutdownSignal() ignores an immediate duplicate, and exits on any other signal", async () => {
  const exits: number[] = [];
  const program = Object.assign(new EventEmitter(), { exit: (code: number) => exits.push(code) });
  const clock = new SimulatedClock();
  const first = waitForShutdownSignal(["SIGTERM", "SIGINT"], program, clock);
  program.emit("SIGINT");
  assert.equal(await first, "SIGINT");
  await clock.advance(999);
  program.emit("SIGINT");
  assert.deepEqual(exits, []);
  program.emit("SIGTERM");
  await clock.advance(1);
  program.emit("SIGINT");
  assert.deepEqual(exits, [143, 130]);
});
