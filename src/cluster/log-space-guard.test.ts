import assert from "node:assert/strict";
import { test } from "node:test";
import { ClusterWorld } from "../../test/simulation/cluster-world.ts";
import { must } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { LogSpaceGuard } from "./log-space-guard.ts";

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
    return world.until(
      writing.then(
        () => true,
        () => false,
      ),
    );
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

test("a log larger than the free space is trimmed, past a backup only after a rejection", async () => {
  const clock = new SimulatedClock();
  const error = new CronosError("DISK_FULL", "Full");
  const stream = {
    state: async () => ({ firstSequence: 1, lastSequence: 100, bytes: 5_000_000 }),
    publish: async () => ({ kind: "refused", error }),
  } as Partial<ShardStream> as ShardStream;
  const trims: number[] = [];
  let freeBytes = 6_000_000;
  const sizes = { freeBytes: async () => freeBytes, otherLogsBytes: async () => 0 };
  const room = new LogSpaceGuard({
    stream,
    clock,
    brokerSpace: { ...sizes, reportFull: () => {}, onFull: () => {} },
    log: () => ({ trim: async (before) => void trims.push(before) }),
    applied: () => ({ own: 90, others: [80] }),
    held: (index) => Math.min(index, 50),
  });
  for (freeBytes of [6_000_000, 4_000_000]) {
    room.tick();
    await clock.advance(5_000);
  }
  assert.deepEqual(trims, [51]);
  await room.watch(stream).publish(101, 0, Buffer.from("more"));
  await clock.advance(1);
  assert.deepEqual(trims, [51, 81]);
});

test("records that outrun the trimming are refused before the limit, claims are not", async () => {
  const clock = new SimulatedClock();
  const limitBytes = 16_000_000;
  let bytes = 0;
  let isFlushed = false;
  const stream = {
    name: "log",
    state: async () => ({ firstSequence: 1, lastSequence: 100, bytes }),
    publish: async (_sequence, _fence, data) => ((bytes += data.length), { kind: "stored" }),
  } as Partial<ShardStream> as ShardStream;
  const sizes = { freeBytes: async () => limitBytes - bytes, otherLogsBytes: async () => 0 };
  const room = new LogSpaceGuard({
    stream,
    clock,
    brokerSpace: { ...sizes, reportFull: () => assert.fail(), onFull: () => {} },
    log: () => ({ trim: async () => void (bytes = isFlushed ? 0 : bytes) }),
    applied: () => ({ own: 90, others: [] }),
    held: (index) => index,
  });
  const send = async (fence: number, size: number) => {
    const { kind } = await room.watch(stream).publish(101, fence, Buffer.alloc(size));
    await clock.advance(1);
    return kind;
  };
  while ((await send(1, 500_000)) === "stored") assert.ok(bytes < limitBytes);
  assert.equal(bytes, 14_000_000);
  assert.equal(await send(0, 100), "stored");
  isFlushed = true;
  assert.deepEqual([await send(1, 500_000), await send(1, 500_000)], ["refused", "stored"]);
});
