import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, hasCode, openTestShard, formatRows } from "../../test/support/test-shard.ts";
import { must } from "../base/assert.ts";
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import type { MemoryLog } from "../log/memory/memory-log.ts";
import { nextSlice } from "../ports/scheduler.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { MemoryTreeStorage, openMemoryTree } from "../store/memory/memory-tree.ts";
import { requestCompaction } from "./compaction-requests.ts";
import { FollowerLogApplier } from "./follower.ts";
import { openReplica } from "./replica.ts";
import type { Replica } from "./replica.ts";

const clock = new SimulatedClock();
const memtableBytesMax = 2_000;

async function catchUp(follower: FollowerLogApplier, log: MemoryLog): Promise<void> {
  for await (const record of log.read(logIndex(follower.index + 1))) {
    await follower.backpressure();
    follower.apply(record);
  }
}

function newReplica(storage = new MemoryTreeStorage()): Replica {
  return openReplica(openMemoryTree(storage), memtableBytesMax);
}

test("FollowerLogApplier has the leader's rows, in memory and in the base tree", async () => {
  const { shard, log } = await openTestShard({}, { clock });
  const storage = new MemoryTreeStorage();
  const replica = newReplica(storage);
  const follower = new FollowerLogApplier({ replica, clock });
  for (let round = 0; round < 40; round++) {
    await shard.execute((tx) => {
      tx.put(`k${round % 7}`, bytes(String(round)));
      tx.put(`r${round}`, bytes("x".repeat(50)));
      if (round % 10 === 9) tx.deleteRange("r", `r${round - 3}`);
    });
    await catchUp(follower, log);
    assert.equal(formatRows(follower.view), formatRows(shard.durable));
    assert.equal(follower.index, shard.durableIndex);
  }
  assert.ok(replica.base.appliedIndex > 0, "rows were written to the base tree on the way");
  const held = follower.snapshot();
  const before = formatRows(held);
  await shard.execute((tx) => tx.deleteRange("", undefined));
  await catchUp(follower, log);
  await follower.flush();
  assert.equal(formatRows(held), before);
  held.release();
  assert.equal(formatRows(openMemoryTree(storage)), "");
  await follower.close();
});

test("a replica goes from a follower to a shard and back, and stays open", async () => {
  const first = await openTestShard({}, { clock });
  await first.shard.execute((tx) => tx.put("a", bytes("1")));
  const replica = newReplica();
  let follower = new FollowerLogApplier({ replica, clock });
  await catchUp(follower, first.log);
  await first.shard.execute((tx) => tx.put("b", bytes("2")));
  await first.shard.close();
  await follower.close();

  const { base } = replica;
  const { shard } = await openTestShard({ base, replica }, { log: first.log, clock });
  assert.equal(formatRows(shard.durable), "a=1 b=2");
  await shard.execute((tx) => tx.put("c", bytes("3")));
  first.log.failNext(new CronosError("IO", "broken"));
  await assert.rejects(
    shard.execute((tx) => tx.put("lost", bytes("4"))),
    hasCode("IO"),
  );
  await shard.close();
  assert.equal(replica.index, 3);

  follower = new FollowerLogApplier({ replica, clock });
  assert.equal(formatRows(follower.view), "a=1 b=2 c=3");
  await follower.close();
});

test("a shard that is no longer the leader rejects reads and operations", async () => {
  const leadership = { isHeld: true };
  const { shard } = await openTestShard({ leadership }, { clock });
  await shard.execute((tx) => tx.put("a", bytes("1")));
  assert.equal(formatRows(shard.current), "a=1");
  leadership.isHeld = false;
  const refused = hasCode("UNAVAILABLE");
  assert.throws(() => shard.current, refused);
  assert.throws(() => shard.snapshot(), refused);
  assert.throws(() => shard.begin(), refused);
  const notRun = { code: "UNAVAILABLE", details: { wasRun: false, isNotLeader: true } };
  await assert.rejects(
    shard.execute((tx) => tx.get("a")),
    notRun,
  );
  leadership.isHeld = true;
  assert.equal(formatRows(shard.current), "a=1");
  await shard.close();
});

test("a follower flushes and compacts its files when the leader asks for that", async () => {
  const { shard, log } = await openTestShard({}, { clock });
  const compactedAt: number[] = [];
  const base = Object.assign(openMemoryTree(new MemoryTreeStorage()), {
    compact: async () => void compactedAt.push(base.appliedIndex),
  });
  const follower = new FollowerLogApplier({ replica: openReplica(base, 1_000_000), clock });
  await shard.execute((tx) => tx.put("a", bytes("1")));
  await shard.execute(requestCompaction);
  await catchUp(follower, log);
  await clock.advance(1);
  await shard.execute((tx) => tx.put("a", bytes("2")));
  await catchUp(follower, log);
  await clock.advance(1);
  assert.deepEqual(compactedAt, [2]);
});

test("FollowerLogApplier flushes early under memory pressure", async () => {
  const { shard, log } = await openTestShard({}, { clock });
  await shard.execute((tx) => tx.put("k", bytes("x".repeat(memtableBytesMax / 3))));
  for (const isHigh of [false, true]) {
    const replica = newReplica();
    const pressure = { isHigh, isExhausted: false };
    const follower = new FollowerLogApplier({ replica, clock, pressure });
    await catchUp(follower, log);
    await follower.idle();
    assert.equal(replica.base.appliedIndex, isHigh ? shard.durableIndex : 0);
    await follower.close();
  }
  await shard.close();
});

test("a large record is applied in slices, and neither readers nor a flush see a part of it", async () => {
  const { shard, log } = await openTestShard({}, { clock });
  const storage = new MemoryTreeStorage();
  const replica = newReplica(storage);
  const follower = new FollowerLogApplier({ replica, clock });
  await shard.execute((tx) => tx.put("old", bytes("1")));
  await catchUp(follower, log);
  await shard.execute((tx) => {
    tx.deleteRange("o", "p");
    for (let row = 0; row < 50_000; row++) tx.put(`k${row}`, bytes("2"));
  });
  const records = [];
  for await (const record of log.read(logIndex(2))) records.push(record);
  const applied = follower.applyInSlices(must(records[0]));
  let flushed: Promise<void> | undefined;
  let pauses = 0;
  const look = async (): Promise<void> => {
    for (; follower.index === 1; await nextSlice(clock)) {
      if (replica.store.tip.get("k0") === undefined) continue;
      pauses++;
      flushed ??= follower.flush();
      const snapshot = follower.snapshot();
      assert.deepEqual([formatRows(follower.view), formatRows(snapshot)], ["old=1", "old=1"]);
      snapshot.release();
      assert.equal(replica.store.frozenCount, 0);
    }
  };
  await Promise.all([look(), clock.advance(1)]);
  await Promise.all([applied, flushed]);
  assert.ok(pauses >= 4, `${pauses} pauses`);
  assert.equal(formatRows(follower.view), formatRows(shard.durable));
  assert.equal(formatRows(openMemoryTree(storage)), formatRows(shard.durable));
  await follower.close();
});

test("a backlog of small records pauses after each time slice", async (t) => {
  const { shard, log } = await openTestShard({}, { clock });
  for (let n = 0; n < 20; n++) await shard.execute((tx) => tx.put("k", bytes(String(n))));
  const slowClock = new SimulatedClock();
  const replica = openReplica(openMemoryTree(new MemoryTreeStorage()), 1e6);
  const follower = new FollowerLogApplier({ replica, clock: slowClock });
  // Each record takes a millisecond.
  let now = 0;
  t.mock.method(slowClock, "monotonic", () => now);
  t.mock.method(replica.store, "put", () => void now++);
  const pausedAt: number[] = [];
  for await (const record of log.read(logIndex(1))) {
    const pause = follower.backpressure();
    if (pause !== undefined) pausedAt.push(follower.index);
    await Promise.all([pause, slowClock.advance(0)]);
    assert.equal(follower.applyInSlices(record), undefined);
  }
  assert.deepEqual(pausedAt, [4, 8, 12, 16]);
});

test("large records that are applied quickly share a time slice", async () => {
  const { shard, log } = await openTestShard({}, { clock });
  for (let n = 0; n < 3; n++) await shard.execute((tx) => tx.put("k", Buffer.alloc(100_000)));
  const follower = new FollowerLogApplier({ replica: openReplica(openMemoryTree(), 1e6), clock });
  for await (const record of log.read(logIndex(1))) {
    assert.equal(follower.backpressure(), undefined);
    assert.equal(follower.applyInSlices(record), undefined);
  }
  assert.equal(follower.index, 3);
});

test("a follower flushes the memtables that the leader before it could not write", async () => {
  const { shard, log } = await openTestShard({}, { clock });
  const replica = newReplica();
  for (const key of ["a", "b"]) {
    await shard.execute((tx) => tx.put(key, bytes("1")));
    replica.store.put(key, bytes("1"));
    replica.index = shard.durableIndex;
    replica.store.freeze(shard.durableIndex);
  }
  const follower = new FollowerLogApplier({ replica, clock });
  await follower.idle();
  assert.deepEqual([replica.store.frozenCount, replica.base.appliedIndex], [0, replica.index]);
  await shard.execute((tx) => tx.put("c", bytes("1")));
  await catchUp(follower, log);
  assert.equal(formatRows(follower.view), formatRows(shard.durable));
  await follower.close();
});
