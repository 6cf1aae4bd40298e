import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, hasCode, openTestShard, formatRows, text } from "../../test/support/test-shard.ts";
import { logIndex } from "../base/ids.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { MemoryTreeStorage, openMemoryTree } from "../store/memory/memory-tree.ts";
import { FollowerPlaceholderLog, FollowerShard } from "./follower-shard.ts";
import { FollowerLogApplier } from "./follower.ts";
import { openReplica } from "./replica.ts";
import type { Transaction } from "./transaction.ts";

test("FollowerShard serves the same state until it is refreshed, even across flushes", async () => {
  const clock = new SimulatedClock();
  const { shard, log } = await openTestShard({}, { clock });
  const replica = openReplica(openMemoryTree(new MemoryTreeStorage()), 2_000);
  const follower = new FollowerLogApplier({ replica, clock });
  const write = async (value: string): Promise<void> => {
    await shard.execute((tx) => {
      for (let row = 0; row < 50; row++) tx.put(`k${row}`, bytes(value));
    });
    for await (const record of log.read(logIndex(follower.index + 1))) {
      await follower.backpressure();
      follower.apply(record);
    }
  };
  await write("1");
  const following = FollowerShard.follow(follower, clock);
  const { tip } = following;
  const seen: string[] = [];
  following.attach({ rebuild: (view) => void seen.push(text(view.get("k1"))) });
  const first = formatRows(shard.durable);
  const held = following.snapshot();
  for (const value of ["2", "3", "4", "5"]) await write(value);
  assert.equal(formatRows(tip), first);
  following.refresh();
  assert.equal(formatRows(tip), formatRows(shard.durable));
  assert.equal(following.durableIndex, shard.durableIndex);
  assert.deepEqual(seen, ["5"]);
  assert.equal(formatRows(held), first);
  held.release();
  held.release();
  // A refresh can be expensive, so it is not repeated at once.
  await write("6");
  following.refresh();
  assert.equal(text(tip.get("k1")), "5");
  await clock.advance(100);
  following.refresh();
  assert.equal(text(tip.get("k1")), "6");
  assert.equal((await new FollowerPlaceholderLog(follower).stats()).headIndex, shard.durableIndex);

  assert.equal(
    following.run((tx) => text(tx.get("k1"))),
    "6",
  );
  const undone: string[] = [];
  const write1 = (tx: Transaction): void => {
    tx.onUndone(() => undone.push("undone"));
    tx.put("k1", bytes("7"));
  };
  assert.throws(() => following.run(write1), hasCode("UNAVAILABLE"));
  await assert.rejects(following.execute(write1), hasCode("UNAVAILABLE"));
  assert.deepEqual([text(tip.get("k1")), undone.length], ["6", 2]);
  assert.throws(() => following.begin(), hasCode("UNAVAILABLE"));
  await following.close();
  await follower.close();
});
