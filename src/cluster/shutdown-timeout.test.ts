import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { ShutdownTimeout } from "./shutdown-timeout.ts";

const failures = {
  "do not answer": () => new Promise<never>(() => {}),
  refuse: () => Promise.reject(new Error("No leader")),
};

for (const [name, fail] of Object.entries(failures)) {
  test(`ShutdownTimeout gives up when the servers ${name} for three timeouts`, async () => {
    const clock = new SimulatedClock();
    const giveUps: number[] = [];
    const startMs = clock.monotonic();
    const elapsedMs = (): number => clock.monotonic() - startMs;
    const answer = { firstSequence: 1, lastSequence: 1, bytes: 0 };
    const state = async () => (elapsedMs() === 2_000 ? answer : fail());
    const giveUp = (): void => void giveUps.push(elapsedMs());
    const parts = { clock, leases: { state }, timeoutMs: 1_000, giveUp };
    const running = new ShutdownTimeout(parts);
    const ended = new ShutdownTimeout(parts);
    for (const patience of [running, running, ended]) patience.begin();
    ended.end();
    await clock.advance(20_000);
    assert.deepEqual(giveUps, [5_200]);
  });
}
