import assert from "node:assert/strict";
import { test } from "node:test";
import { ClusterWorld } from "../../test/simulation/cluster-world.ts";
import { must } from "../base/assert.ts";

const value = "x".repeat(100_000);

/** Log and lease share 4 MB, and the log is kept for a node that was killed. */
async function withMissingNode() {
  const world = await ClusterWorld.start();
  const { log, leases, machines } = world;
  const limit = { bytes: 4_000_000 };
  log.isFull = leases.isFull = (bytes) => log.bytes + leases.bytes + bytes > limit.bytes;
  const leader = await world.when(() => world.leader);
  await world.time.advance(1_000);
  const missing = must(machines.find((machine) => machine !== leader));
  missing.kill();
  await world.time.advance(5_000);
  const write = (): Promise<boolean | undefined> => {
    const writing = must(world.leader?.engine).keys.set("key", value);
    return world.until(writing.then(() => true, () => false));
  };
  return { world, leader, missing, limit, write };
}

test("servers that were full once are not filled again, and the leader stays", async () => {
  const { world, leader, missing, write } = await withMissingNode();
  const refused: number[] = [];
  for (let count = 0; count < 200; count++) {
    if ((await write()) !== true) refused.push(count);
    await world.time.advance(100);
    assert.equal(world.leader, leader);
    assert.equal((await world.until(leader.engine?.keys.get("key")))?.length, value.length);
  }
  const [first = 0] = refused;
  assert.ok(first > 30 && refused.every((count) => count < first + 15), refused.join());
  assert.deepEqual(world.errors.length, 1);
  assert.match(must(world.errors[0]), /DISK_FULL The NATS servers are full, with 4 MB/);
  await missing.start();
  await world.assertEqual();
});

test("a node trims the log when not even a claim of the lease fits", async () => {
  const { world, leader, limit, write } = await withMissingNode();
  for (let count = 0; count < 30; count++) assert.equal(await write(), true);
  await world.time.advance(1_000);
  leader.kill();
  limit.bytes = world.log.bytes;
  const next = await world.when(() => world.leader, 10_000);
  assert.equal((await world.until(next.engine?.keys.get("key")))?.length, value.length);
  assert.equal(await write(), true);
});
