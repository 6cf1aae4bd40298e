import assert from "node:assert/strict";
import { test } from "node:test";
import { ClusterWorld, healthyNetworkFaults } from "../../test/simulation/cluster-world.ts";
import type { Machine } from "../../test/simulation/cluster-world.ts";
import { must } from "../base/assert.ts";
import { verifyReplicas } from "./verify-replicas.ts";

/** Creates a cluster with enough rows for two hash ranges. */
async function filled() {
  const world = await ClusterWorld.start();
  // A follower whose feed has stalled is rightly not compared until it has opened a new feed.
  for (const machine of world.machines)
    machine.faults = { ...healthyNetworkFaults, stalledFeed: 0 };
  const { engine } = await world.when(() => world.leader);
  for (const key of "abc") await world.until(must(engine).keys.set(key, "x".repeat(600_000)));
  await world.when(() => world.machines.every(({ node }) => node?.leader !== undefined));
  await world.assertEqual();
  const follower = must(world.machines.find((machine) => machine !== world.leader));
  return { world, follower };
}

async function verify(world: ClusterWorld, { node, clock }: Machine) {
  const nodesOf = () => world.machines.map(({ name }) => name);
  const compare = (_shard: number, start: string) => must(node).check.compare(start);
  const found = await world.until(verifyReplicas({ clock, shardCount: 1, nodesOf, compare }));
  const { differing, notCompared, next } = must(found);
  assert.equal(next, undefined);
  return { differing, notCompared };
}

async function damage(world: ClusterWorld, machine: Machine): Promise<void> {
  await machine.stop();
  await machine.changeRow("\xf0stray", "row");
  await machine.start();
  await world.time.advance(1_000);
}

function alarms({ machines }: ClusterWorld) {
  return machines.map(({ node }) => node?.view.differing);
}

test("replicas are found equal while they are written to", async () => {
  const { world, follower } = await filled();
  const state = { writes: 0, isOver: false };
  const write = async (): Promise<void> => {
    while (!state.isOver) await world.leader?.engine?.keys.set("n", String(state.writes++));
  };
  const writing = write();
  for (let round = 0; round < 5; round++) {
    assert.deepEqual(await verify(world, follower), { differing: [], notCompared: [] });
  }
  state.isOver = true;
  await world.until(writing);
  assert.ok(state.writes > 5);
  assert.deepEqual(world.errors, []);
});

test("a node that does not respond is reported as not compared", async () => {
  const { world, follower } = await filled();
  follower.kill();
  await world.time.advance(5_000);
  const found = await verify(world, must(world.leader));
  assert.deepEqual(found, { differing: [], notCompared: [follower.name] });
});

test("a changed row is an alarm on all nodes, until the node has been copied again", async () => {
  const { world, follower } = await filled();
  const named = world.machines.map(() => [follower.name]);
  await damage(world, follower);
  await world.when(() => alarms(world).every((nodes) => nodes?.length === 1));
  assert.deepEqual(alarms(world), named);
  assert.equal(world.errors.length, 1);
  const alarm = new RegExp(`CORRUPTION .* ${follower.name} has different rows`);
  assert.match(must(world.errors[0]), alarm);

  // The majority decides, even if the changed node is the leader.
  await world.until(follower.node?.transfer(follower.name));
  await world.when(() => world.leader === follower);
  await world.time.advance(30_000);
  assert.deepEqual(alarms(world), named);
  assert.deepEqual((await verify(world, follower)).differing, [follower.name]);

  await follower.stop();
  follower.loseDisk();
  await follower.start();
  await world.when(() => alarms(world).every((nodes) => nodes?.length === 0));
});
