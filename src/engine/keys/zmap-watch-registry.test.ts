import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, openTestShard, nextTick } from "../../../test/support/test-shard.ts";
import { ZMapWatchRegistry } from "./zmap-watch-registry.ts";

test("ZMapWatchRegistry end with the first change of the value, whoever makes it", async () => {
  const { shard } = await openTestShard();
  const watches = new ZMapWatchRegistry(shard);
  const seen: string[] = [];
  for (const key of ["a", "a", "b", "c"]) {
    watches.watch(key).changed.then(
      () => seen.push(key),
      () => seen.push(`${key} closed`),
    );
  }
  await shard.execute((tx) => tx.put("a", bytes("1")));
  await shard.execute((tx) => tx.delete("c"));
  await nextTick();
  assert.deepEqual(seen, ["a", "a"]);
  assert.equal(watches.count, 2);
  const transaction = shard.begin();
  transaction.put("b", bytes("1"));
  await transaction.commit();
  await nextTick();
  assert.deepEqual(seen, ["a", "a", "b"]);
  await shard.close();
  await nextTick();
  assert.deepEqual(seen, ["a", "a", "b", "c closed"]);
});

test("ZMapWatchRegistry.watch() starts from the current durable value after other watches ended", async () => {
  const { shard } = await openTestShard();
  const watches = new ZMapWatchRegistry(shard);
  for (let round = 0; round < 5; round++) {
    const { changed } = watches.watch("a");
    await shard.execute((tx) => tx.put("a", bytes(String(round))));
    await changed;
    assert.equal(watches.count, 0);
  }
  await shard.close();
});

test("ZMapWatchRegistry see ranges that are deleted", async () => {
  const { shard } = await openTestShard();
  await shard.execute((tx) => tx.put("b", bytes("1")));
  const watches = new ZMapWatchRegistry(shard);
  const { changed } = watches.watch("b");
  await shard.execute((tx) => tx.deleteRange("a", "c"));
  await changed;
  await shard.close();
});

test("ZMapWatch.cancel() is idempotent, and closing the shard ends the other watches", async () => {
  const { shard } = await openTestShard();
  const watches = new ZMapWatchRegistry(shard);
  const one = watches.watch("a");
  const other = watches.watch("a");
  one.cancel();
  one.cancel();
  assert.equal(watches.count, 1);
  const ended = assert.rejects(other.changed, { code: "CLOSED" });
  await shard.close();
  await ended;
  assert.equal(watches.count, 0);
});

test("ZMapWatchRegistry reads a large record in slices, and finds its last row", async (t) => {
  const { shard, clock } = await openTestShard({ memtableBytesMax: 2 ** 26 });
  t.after(() => shard.close());
  let turns = 0;
  const watches = new ZMapWatchRegistry(shard);
  watches.watch("last");
  await shard.execute((tx) => {
    for (let at = 0; at < 40_000; at++) tx.put(`other${at}`, bytes("1"));
    tx.put("last", bytes("1"));
  });
  for (; watches.count > 0; turns++) await new Promise<void>((resolve) => clock.soon(resolve));
  assert.ok(turns >= 4, `${turns} turns`);
});
