/** Every job must be completed once, with any mix of workers and worker failures. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { reportSeedOnFailure, rounds, seeds } from "../support/torture.ts";
import { group, maxAttempts, topic, WorkersWorld } from "./workers-world.ts";
import type { TrackedEvent } from "./workers-world.ts";

/** The simulated time allowed per event for all work to finish. */
const patienceMs = 60_000;

async function run(seed: number): Promise<void> {
  const world = new WorkersWorld(seed);
  const { random } = world;
  await world.open();
  await world.db.events.configureTopic(topic, {});
  const steps = rounds(12, 40);
  for (let step = 0; step < steps; step++) {
    const choice = random.below(20);
    if (choice < 6) await world.publish(1 + random.below(8));
    else if (choice < 10 || world.consumers === 0) world.addConsumer();
    else if (choice < 11) world.closeConsumer();
    else if (choice < 13) world.cutConnection();
    else if (choice < 14) world.kill();
    await world.advance(random.below(3000));
  }
  await finish(world);
  const dead = new Map<string, number>();
  const { items } = await world.db.events.listDeadLetters({ topic, group, limit: 10_000 });
  for (const { id, attempts } of items) dead.set(id, attempts);
  for (const event of world.events.values()) {
    const state = await world.db.events.eventState(topic, event.id);
    check(event, { state, attempts: dead.get(event.id), hasForeign: world.hasForeign });
  }
  await world.db.close();
}

/** Runs until all events are finished, starting new workers whenever none is left. */
async function finish(world: WorkersWorld): Promise<void> {
  const until = world.now + patienceMs * (1 + world.events.size);
  for (;;) {
    while (world.consumers < 2) world.addConsumer();
    await world.advance(5000);
    await world.up();
    const [info] = await world.db.events.getGroup(group);
    const left = [...(info?.lag.values() ?? [])].reduce((sum, lag) => sum + lag, 0);
    const { pending } = await world.db.events.schedulerStatus();
    if (left + pending === 0) return;
    assert.ok(world.now < until, `${left} events are not done`);
  }
}

function check(
  { id, kind, runs }: TrackedEvent,
  end: {
    readonly state: string | undefined;
    readonly attempts: number | undefined;
    readonly hasForeign: boolean;
  },
): void {
  const log = `${id} (${kind}): ${JSON.stringify(end)} after ${JSON.stringify(runs)}`;
  const isFatal = kind === "throwing" || kind === "hanging" || kind === "deadly";
  // The server cannot tell which of several events crashed a process, or which events a third-party
  // client had only buffered. An acknowledgement that was lost with the server counts as a failure.
  const killed = runs.filter((each) => each.killedAt !== undefined || each.isUnnoticed).length;
  const begun = new Set(runs.map(({ attempt }) => attempt)).size;
  const unseen = end.hasForeign ? maxAttempts - begun : 0;
  const failed = killed + unseen + (kind === "flaky" ? 1 : 0);
  const isUnlucky = end.state === "dead" && failed >= maxAttempts;
  assert.equal(end.state, isFatal || isUnlucky ? "dead" : "acknowledged", log);
  if (!isFatal) return;
  assert.equal(end.attempts, maxAttempts, log);
  if (end.hasForeign) return;
  const noticed = runs.filter(({ isUnnoticed }) => !isUnnoticed).length;
  assert.ok(noticed <= maxAttempts && maxAttempts <= runs.length, log);
}

test("every event is completed, or becomes a dead letter after its last attempt", async () => {
  for (const seed of seeds(10, 1000)) await reportSeedOnFailure(seed, () => run(seed));
});
