import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { keyAfterPrefix } from "../../base/key.ts";
import { elementRowPrefix, fieldRowPrefix } from "../../models/keys/rows.ts";
import type { TestContext } from "node:test";
import {
  partlyMigratedKeyPrefix,
  preparedTransactionPrefix,
  rowsWithPrefix,
} from "../../engine/layout/rows.ts";

const fields = Array.from({ length: 30 }, (_, n) => [`field${n}`, "x".repeat(100_000)]);

async function withLargeHash(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 2, spread: 1, delayMsMax: 1 });
  const client = all.connect(0);
  await all.until(client.pipeline(["HSET", "a", ...fields.flat()], "PEXPIRE a 9000000"));
  const rows = (prefix: string) =>
    rowsWithPrefix(all.engine(1).shardParts.shard.tip, prefix).length;
  return { all, client, rows };
}

test("KeyMover moves a large hash in steps, with its expiry and without notifications", async (t) => {
  const { all, client, rows } = await withLargeHash(t);
  await all.until(
    client.pipeline("CONFIG SET notify-keyspace-events KEAn", "HELLO 3", "PSUBSCRIBE *"),
  );
  await all.spreadOver(2);
  assert.deepEqual(
    [all.keyCounts(), rows(fieldRowPrefix), rows(partlyMigratedKeyPrefix)],
    [[0, 1], 30, 0],
  );
  const [length, ttl] = await all.until(client.pipeline("HLEN a", "PTTL a"));
  assert.ok(length === "30" && Number(ttl) > 8_000_000);
  assert.deepEqual(client.pushes, []);
});

test("small keys do not wait while a large one moves", async (t) => {
  const { all, client, rows } = await withLargeHash(t);
  for (let n = 0; n < 10; n++) {
    const more = fields.flatMap(([name, value]) => [`${name}.${n}`, value as string]);
    await all.until(client.pipeline(["HSET", "a", ...more]));
  }
  await all.until(client.call("MSET 0{a} before {a}z after"));
  const moved = all.shards(0).spreadOver(2);
  while (rows(fieldRowPrefix) === 0) await all.time.advance(1);
  const replies = await all.until(client.pipeline("GET 0{a}", "GET {a}z", "SET {a}new 1"));
  assert.match(replies.join(), /before.*after.*OK/);
  assert.ok(rows(fieldRowPrefix) < 330);
  await all.until(moved);
  assert.deepEqual([all.keyCounts(), rows(fieldRowPrefix)], [[0, 4], 330]);
});

for (const killed of [0, 1]) {
  test(`fields that were sent ahead are deleted when shard ${killed} is killed`, async (t) => {
    const { all, rows } = await withLargeHash(t);
    void all.shards(0).spreadOver(2);
    while (rows(fieldRowPrefix) < 10) await all.time.advance(1);
    await all.restart(killed);
    assert.deepEqual([rows(fieldRowPrefix), rows(partlyMigratedKeyPrefix)], [0, 0]);
    assert.equal(await all.until(all.connect(1).call("HLEN a")), "30");
  });
}

test("a write does not overtake the deletion of fields that were sent ahead", async (t) => {
  const { all, client, rows } = await withLargeHash(t);
  await all.until(client.call("PEXPIRE a 3000"));
  const other = all.connect(1);
  void all.shards(0).spreadOver(2);
  while (rows(preparedTransactionPrefix) === 0) await all.time.advance(1);
  all.kill(0);
  // The key expires, so the write needs no further move, and waits only for the prepared one.
  await all.time.advance(4_000);
  const written = other.call("HSET a new 1");
  await all.restart(0);
  assert.equal(await all.until(written), "1");
  assert.deepEqual(await all.until(other.pipeline("HKEYS a", "HLEN a")), [["new"], "1"]);
});

test("large collections move in pieces, also if their new owner is killed", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2, spread: 1, delayMsMax: 2 });
  const client = all.connect(0);
  const members = Array.from({ length: 1_200 }, (_, n) => String(n).padEnd(1_000, "."));
  const fill = [
    ["RPUSH", "{a}l", ...members],
    ["SADD", "{a}s", ...members],
    ["ZADD", "{a}z", ...members.flatMap((member, n) => [String(n % 7), member])],
    ...members.map((member) => `XADD {a}x * f ${member}`),
  ];
  await all.until(client.pipeline(...fill));
  const reads = ["LRANGE {a}l 0 -1", "SMEMBERS {a}s", "ZRANGE {a}z 5 -1", "XRANGE {a}x - +"];
  const rowsOn = (shard: number): number => {
    const { tip } = all.engine(shard).shardParts.shard;
    return [...tip.range(elementRowPrefix, keyAfterPrefix(elementRowPrefix))].length;
  };
  const before = await all.until(client.pipeline(...reads));
  const rows = rowsOn(0);
  const moved = all.shards(0).spreadOver(2);
  for (let steps = 0; rowsOn(1) === 0 && steps < 5_000; steps++) await all.time.advance(1);
  assert.deepEqual([rowsOn(1) > 0, ...all.keyCounts()], [true, 4, 0]);
  await all.restart(1);
  await all.until(moved);
  assert.deepEqual(await all.until(client.pipeline(...reads)), before);
  assert.deepEqual([rowsOn(0), rowsOn(1)], [0, rows]);
});
