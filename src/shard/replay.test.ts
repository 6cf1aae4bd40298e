import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, formatRows, openTestShard } from "../../test/support/test-shard.ts";
import { TickingClock } from "../../test/support/ticking-clock.ts";
import { schedulerOf, TIME_SLICE_MS } from "../ports/scheduler.ts";
import { MemoryTreeStorage, openMemoryTree } from "../store/memory/memory-tree.ts";
import { FollowerLogApplier } from "./follower.ts";
import { replayLogIntoReplica } from "./replay.ts";
import { openReplica } from "./replica.ts";

test("replayLogIntoReplica() pauses between records", async (t) => {
  const { shard, log } = await openTestShard();
  for (let n = 0; n < 10; n++) await shard.execute((tx) => tx.put(`k${n}`, bytes("v")));
  const clock = new TickingClock(undefined, TIME_SLICE_MS);
  const slices = t.mock.method(schedulerOf(clock), "nextSlice").mock;
  const again = await openTestShard({}, { log, clock });
  assert.equal(slices.callCount(), 10);
  assert.equal(formatRows(again.shard.tip), formatRows(shard.tip));
});

test("replayLogIntoReplica() pauses within a large record", async (t) => {
  const { shard, log } = await openTestShard();
  await shard.execute((tx) => {
    for (let n = 0; n < 8000; n++) tx.put(`k${n}`, bytes("v"));
  });
  const clock = new TickingClock(undefined, TIME_SLICE_MS);
  const slices = t.mock.method(schedulerOf(clock), "nextSlice").mock;
  const again = await openTestShard({}, { log, clock });
  assert.ok(slices.callCount() >= 4);
  assert.equal(formatRows(again.shard.tip), formatRows(shard.tip));
});

test("the server of a former follower sees no part of a record during the takeover", async (t) => {
  const { shard, log } = await openTestShard();
  for (const prefix of ["a", "b"]) {
    await shard.execute((tx) => {
      for (let n = 0; n < 4000; n++) tx.put(`${prefix}${n}`, bytes("v"));
    });
  }
  const clock = new TickingClock(undefined, TIME_SLICE_MS);
  const replica = openReplica(openMemoryTree(new MemoryTreeStorage()), 2 ** 26);
  const follower = new FollowerLogApplier({ replica, clock });
  await follower.close();
  const seen = new Set<string>();
  t.mock.method(schedulerOf(clock), "nextSlice", async () => {
    const snapshot = follower.snapshot();
    seen.add(`${follower.index}: ${Array.from(snapshot.range("", undefined)).length}`);
    snapshot.release();
  });
  await replayLogIntoReplica(log, replica, { clock, hasDiskSpace: async () => true });
  assert.deepEqual([...seen], ["0: 0", "1: 4000", "2: 8000"]);
});
