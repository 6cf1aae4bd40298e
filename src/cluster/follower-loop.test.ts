import assert from "node:assert/strict";
import { test } from "node:test";
import { ClusterWorld } from "../../test/simulation/cluster-world.ts";
import type { Machine } from "../../test/simulation/cluster-world.ts";
import { must } from "../base/assert.ts";
import type { ReadView } from "../store/base-tree.ts";
import { openMemoryTree } from "../store/memory/memory-tree.ts";

test("a node serves no rows until it has verified them against the stream", async () => {
  const world = await ClusterWorld.start();
  const leader = await world.when(() => world.leader);
  await world.until(must(leader.engine).keys.set("key", "value"));
  await world.assertEqual();
  const follower = must(world.machines.find((machine) => machine !== leader));
  await follower.stop();
  await follower.start();
  follower.hasServers = false;
  await world.time.advance(2_000);
  const role = () => leader.node?.view.nodes.find(({ name }) => name === follower.name)?.role;
  assert.deepEqual([follower.node?.snapshot(), role()], [undefined, "joining"]);

  follower.hasServers = true;
  await world.when(() => role() === "following");
  await world.assertEqual();
  assert.deepEqual(world.errors, []);
});

/** Kills the follower in the flush of a transaction, and checks what it serves after a restart. */
async function assertWholeAfterKill(world: ClusterWorld, follower: Machine): Promise<void> {
  const parts = Array.from({ length: 200 }, (_, n) => `part${n}`);
  const countParts = (view: ReadView): number =>
    Array.from(view.range("", undefined)).filter(([key]) => key.includes("part")).length;
  const { rows } = follower.disk;
  const killInFlush = (): void => {
    if (countParts(must(rows.owner)) > 0) follower.kill();
  };
  rows.faults = { sliceRows: 50, beforeSlice: killInFlush };
  await world.until(
    must(world.leader?.engine).transact((tx) => parts.forEach((key) => tx.keys().set(key, "v"))),
  );
  await world.when(() => follower.node === undefined);
  rows.faults = {};
  const onDisk = countParts(openMemoryTree(rows));
  assert.ok(onDisk > 0 && onDisk < parts.length, `${onDisk} rows`);

  const served: number[] = [];
  follower.onServe = (view) => served.push(countParts(view));
  await follower.start();
  await world.assertEqual();
  assert.deepEqual(served, [parts.length]);
}

test("a node that was killed during a flush serves no part of a transaction", async () => {
  const world = await ClusterWorld.start();
  const leader = await world.when(() => world.leader);
  await world.assertEqual();
  await assertWholeAfterKill(world, must(world.machines.find((machine) => machine !== leader)));
});

test("nor does a node that was killed during its first flush after a copy", async () => {
  const world = await ClusterWorld.start();
  const leader = await world.when(() => world.leader);
  for (let n = 0; world.log.firstSequence <= 1; n++) {
    await world.until(must(leader.engine).keys.set(`key${n}`, "v".repeat(500)));
    await world.time.advance(500);
  }
  const follower = must(world.machines.find((machine) => machine !== leader));
  await follower.stop();
  follower.loseDisk();
  await follower.start();
  await world.time.advance(20);
  await world.when(() => follower.node?.storage.isWhole);
  await assertWholeAfterKill(world, follower);
});

for (const hasDisk of [false, true]) {
  test(`a node that starts ${hasDisk ? "behind" : "empty"} is catching up until it has read the log`, async () => {
    const world = await ClusterWorld.start();
    const leader = await world.when(() => world.leader);
    await world.until(must(leader.engine).keys.set("old", "value"));
    await world.assertEqual();
    const follower = must(world.machines.find((machine) => machine !== leader));
    await follower.stop();
    if (!hasDisk) follower.loseDisk();
    await world.until(must(leader.engine).keys.set("new", "value"));
    const whenServing: (boolean | undefined)[] = [];
    follower.onServe = () => whenServing.push(follower.node?.isCatchingUp);
    await follower.start();
    await world.assertEqual();
    assert.deepEqual([...whenServing, follower.node?.isCatchingUp], [true, false]);
  });
}
