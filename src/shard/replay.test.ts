import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, formatRows, openTestShard } from "../../test/support/test-shard.ts";
import { TickingClock } from "../../test/support/ticking-clock.ts";
import { schedulerOf, TIME_SLICE_MS } from "../ports/scheduler.ts";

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
