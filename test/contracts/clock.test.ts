import { RealClock } from "../../src/ports/real-clock.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { scenarioPause } from "../support/scenario-pause.ts";
import { clockContract } from "./clock-contract.ts";

const STEPS = 10;

/**
 * Wait in several steps. A stall then uses up only one step, which leaves time for timers that are
 * set by other timers.
 */
async function pass(ms: number): Promise<void> {
  const end = performance.now() + ms;
  for (let step = 0; step < STEPS; step++) await scenarioPause(Math.ceil(ms / STEPS));
  // Each of Node's timers may fire up to 1 ms early.
  await scenarioPause(Math.max(0, Math.ceil(end - performance.now())));
}

let stepped = 0;

clockContract("RealClock", () => ({
  clock: new RealClock(() => Date.now() + stepped),
  pass,
  step: (ms) => {
    stepped += ms;
  },
}));

clockContract("SimulatedClock", () => {
  const clock = new SimulatedClock();
  return { clock, pass: (ms) => clock.advance(ms), step: (ms) => clock.step(ms) };
});
