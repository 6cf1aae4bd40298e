import assert from "node:assert/strict";
import { test } from "node:test";
import { nextTick, openTestShard } from "../../test/support/test-shard.ts";

const MiB = 2 ** 20;

test("large commits wait for the log a few at a time, and small ones pass them", async () => {
  const { shard, log } = await openTestShard({ memtableBytesMax: 256 * MiB });
  const commit = (key: string, bytes: number) => {
    const transaction = shard.begin();
    transaction.put(key, new Uint8Array(bytes));
    return transaction.commit();
  };
  const keys = Array.from({ length: 8 }, (_, at) => `k${at}`);
  const applied = () => [...keys, "small"].filter((key) => shard.tip.get(key) !== undefined);
  log.hold();
  const commits = [...keys.map((key) => commit(key, 3 * MiB)), commit("small", 1)];
  await nextTick();
  assert.deepEqual(applied(), ["k0", "k1", "k2", "small"]);
  log.release();
  await Promise.all(commits);
  assert.equal(applied().length, 9);
  await shard.close();
});
