/** When the NATS servers lose their newest messages, no node may serve a diverged history. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { reportSeedOnFailure, seeds } from "../support/torture.ts";
import { ClusterWorld } from "./cluster-world.ts";
import type { Machine } from "./cluster-world.ts";

async function write(world: ClusterWorld, keys: readonly string[]): Promise<void> {
  for (const key of keys) {
    const { engine } = await world.when(() => world.leader);
    await world.until(must(engine).keys.set(key, "value"));
  }
}

async function has(world: ClusterWorld, key: string): Promise<boolean> {
  const { engine } = await world.when(() => world.leader);
  return (await world.until(must(engine).keys.get(key))) !== undefined;
}

function named(prefix: string, count: number): string[] {
  return Array.from({ length: count }, (_, at) => `${prefix}${at}`);
}

/** Two nodes have "lost0" to "lost4" on disk; `behind` was killed before they were written. */
async function beforeLoss(seed: number) {
  const world = await ClusterWorld.start(seed);
  await write(world, ["kept"]);
  await world.assertEqual();
  const behind = must(world.machines.find((machine) => machine !== world.leader));
  await behind.stop();
  const log = world.log.lastSequence;
  const leases = world.leases.lastSequence;
  await write(world, named("lost", 5));
  const ahead = world.machines.filter((machine) => machine !== behind);
  // A follower can get a record seconds late, and writes it to disk up to 3 s after that.
  await world.when(() => ahead.every(({ node }) => node?.index === world.leader?.node?.index));
  await world.time.advance(4_000);
  return { world, behind, ahead, ends: { log, leases } };
}

function hasKey(rows: readonly string[], key: string): boolean {
  return rows.some((row) => row.includes(Buffer.from(key).toString("hex")));
}

async function assertRejoined(world: ClusterWorld, ahead: readonly Machine[]): Promise<void> {
  await world.when(() => ahead.every(({ setAside }) => setAside.length > 0));
  const followers = () => world.leader?.node?.view.nodes.filter(({ role }) => role === "following");
  await world.when(() => followers()?.length === 2);
  await world.assertEqual();
  for (const { name, setAside } of ahead) {
    assert.equal(setAside.length, 1);
    assert.ok(hasKey(must(setAside[0]), "lost4"), `${name} has kept its rows`);
    const report = new RegExp(`^${name}: CORRUPTION .* keeps its rows in aside-1 and copies`);
    assert.ok(
      world.errors.some((error) => report.test(error)),
      world.errors.join("\n"),
    );
  }
}

for (const newWrites of [0, 2, 4, 5, 30]) {
  test(`a node that returns to a log with ${newWrites} other writes is copied again`, async () => {
    const { world, behind, ahead, ends } = await beforeLoss(1);
    for (const machine of ahead) machine.kill();
    world.log.loseAfter(ends.log);
    world.leases.loseAfter(ends.leases);
    await behind.start();
    await world.when(() => world.leader);
    await write(world, named("new", newWrites));

    for (const machine of ahead) await machine.start();
    await world.when(() => {
      for (const { node, setAside } of ahead) {
        if (setAside.length === 0) assert.equal(node?.snapshot(), undefined, "it serves nothing");
      }
      return ahead.every(({ setAside }) => setAside.length > 0);
    });
    await assertRejoined(world, ahead);

    await world.until(behind.node?.transfer(must(ahead[0]).name));
    for (const key of ["kept", ...named("new", newWrites)]) assert.ok(await has(world, key), key);
    assert.equal(await has(world, "lost0"), false);
  });
}

for (const losesLeases of [true, false]) {
  test(`running nodes notice that records are lost (claims too: ${losesLeases})`, async () => {
    const { world, behind, ahead, ends } = await beforeLoss(2);
    const { engine } = must(world.leader);
    world.log.loseAfter(ends.log);
    if (losesLeases) world.leases.loseAfter(ends.leases);
    await assert.rejects(world.until(must(engine).keys.set("late", "value")));

    await world.when(() => ahead.every(({ node }) => node?.role === "diverged"));
    await world.time.advance(60_000);
    for (const { node, setAside } of ahead) {
      assert.deepEqual([node?.role, node?.snapshot(), setAside], ["diverged", undefined, []]);
    }
    assert.match(world.errors.join("\n"), /rejects requests and keeps its rows/);
    assert.ok(world.errors.length <= 6, world.errors.join("\n"));

    await behind.start();
    await assertRejoined(world, ahead);
  });
}

test("nodes that are killed have all but the last seconds on disk", async () => {
  const world = await ClusterWorld.start();
  await write(world, ["first"]);
  await world.time.advance(4_000);
  for (const machine of world.machines) machine.kill();
  world.log.loseAfter(0);
  world.leases.loseAfter(0);
  for (const machine of world.machines) await machine.start();
  await world.when(() => world.machines.every(({ node }) => node?.role === "diverged"));
  for (const { node } of world.machines) assert.ok(must(node).index > 0);
  assert.equal(world.leader, undefined);
});

test("whatever the servers lose, nodes that serve have the same rows", async () => {
  for (const seed of seeds(8, 200)) {
    await reportSeedOnFailure(seed, async () => {
      const { world, behind, ahead, ends } = await beforeLoss(seed);
      const { random, log, leases } = world;
      const killed = ahead.filter(() => random.below(2) === 0);
      for (const machine of killed) machine.kill();
      log.loseAfter(ends.log + random.below(log.lastSequence - ends.log));
      leases.loseAfter(ends.leases + random.below(leases.lastSequence - ends.leases + 1));
      // A leader that is idle and keeps its lease notices the loss with its next write.
      world.leader?.engine?.keys.set("late", "value").catch(() => undefined);
      for (const machine of [behind, ...killed]) {
        await world.time.advance(random.below(8_000));
        await machine.start();
      }
      await world.when(() => world.leader === behind);
      await write(world, named("new", random.below(10)));
      await assertRejoined(world, ahead);
    });
  }
});
