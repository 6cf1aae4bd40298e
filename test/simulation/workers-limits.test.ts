/**
 * Simulates 60 days of repeated declarations, replacements, cancellations and kills. Rate and
 * concurrency limits must always hold, and no job may start after its ack() has resolved.
 * LimitsWorld checks each start.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { day, group, LimitsWorld } from "./workers-limits-world.ts";

/** The number of active periods, which are days apart. */
const PHASES = 4;

async function run(seed: number): Promise<void> {
  const world = new LimitsWorld(seed);
  await world.open();
  await world.declare();
  const end = world.now + 60 * day;
  for (let phase = 1; phase <= PHASES; phase++) {
    await world.publish(6);
    for (let step = 0; step < rounds(10, 30); step++) await act(world);
    // Some gaps are shorter than the window of a long rate limit.
    const someMs = world.random.below(world.random.below(2) === 0 ? 2 * day : 15 * day);
    await world.skip(phase === PHASES ? end - world.now : someMs);
  }
  await finish(world);
  const lost = world.jobs.filter(({ starts, isWithdrawn }) => starts === 0 && !isWithdrawn);
  assert.deepEqual(lost, []);
  await world.db.close();
}

async function act(world: LimitsWorld): Promise<void> {
  const { random } = world;
  const choice = random.below(12);
  if (world.workers < 2 || choice < 1) await world.addWorker();
  else if (choice < 4) await world.publish(1 + random.below(4));
  else if (choice < 5) await world.declare();
  else if (choice < 8) await world.replace();
  else if (choice < 9) await world.cancel();
  else if (choice < 11) world.disturbWorker();
  if (random.below(5) === 0) await world.kill();
  await world.advance(random.below(2) * random.below(2000));
}

/** Removes the limits and waits for the remaining jobs to finish. */
async function finish(world: LimitsWorld): Promise<void> {
  await world.declare({});
  await world.skip(40 * day);
  for (let added = 0; added < 4; added++) await world.addWorker({});
  const until = world.now + 600_000;
  for (;;) {
    await world.advance(1000);
    const [info] = await world.db.events.getGroup(group);
    const left = [...(info?.lag.values() ?? [])].reduce((sum, lag) => sum + lag, 0);
    if (left === 0 && !world.runs.some(({ isRunning }) => isRunning)) return;
    assert.ok(world.now < until, `${left} events are not done`);
  }
}

test("the limits of a group hold, and an acknowledged job never starts again", async () => {
  for (const seed of seeds(2, 300)) await reportSeedOnFailure(seed, () => run(seed));
});
