import assert from "node:assert/strict";
import { test } from "node:test";
import {
  BATCH,
  fillHash,
  fillSorted,
  nameOf,
  numbers,
  SIZE,
  startWithSmallOperations as start,
} from "../../../test/support/oversized-keys.ts";
import { CronosError } from "../../base/errors.ts";
import {
  partlyMigratedKeyPrefix,
  preparedTransactionPrefix,
  rowsWithPrefix,
} from "../../engine/layout/rows.ts";
import { elementRowPrefix } from "../../models/keys/rows.ts";
import { DiskReserve } from "../../shard/disk-reserve.ts";

for (const [fillKey, size] of [
  [fillHash, "HLEN"],
  [fillSorted, "ZCARD"],
] as const) {
  test(`RENAME takes an oversized key to another shard and back, as ${size} shows`, async (t) => {
    const world = await start(t, 2);
    const { all, call, fill, assertClean } = world;
    const [from, to] = all.keys();
    await fillKey(world, from);
    await call("EXPIRE", from, "1000");
    await call("SADD", to, "old");
    await fill.quota();
    assert.equal(await call("RENAMENX", from, to), "0");
    assert.equal(await call("RENAME", from, to), "OK");
    assert.deepEqual([all.keyCounts(), await call(size, to)], [[0, 1], String(SIZE)]);
    assert.equal(await call("RENAMENX", to, from), "1");
    assert.deepEqual([all.keyCounts(), await call(size, from)], [[1, 0], String(SIZE)]);
    assert.ok(Number(await call("TTL", from)) > 0);
    assertClean();
  });
}

for (const [moment, prefix] of [
  ["while its rows are sent", partlyMigratedKeyPrefix],
  ["when it is prepared", preparedTransactionPrefix],
] as const) {
  for (const killed of [0, 1]) {
    test(`an oversized RENAME is atomic if shard ${killed} is killed ${moment}`, async (t) => {
      const world = await start(t, 2);
      const { all, call, shardOf, when, assertClean } = world;
      const [from, to] = all.keys();
      await fillHash(world, from);
      await call("HSET", to, "old", "1");
      const renamed = all.connect(0).call(["RENAME", from, to]);
      const has = (rows: string) => rowsWithPrefix(shardOf(1).tip, rows).length > 0;
      const stopped = when(() => has(partlyMigratedKeyPrefix) && has(prefix)).then(async () => {
        await shardOf(1).tipDurable();
        all.kill(killed);
      });
      await all.until(stopped);
      await all.restart(killed);
      const reply = await all.until(renamed);
      await all.time.advance(10_000);
      const sizes = [await call("HLEN", from), await call("HLEN", to)];
      const isRenamed = reply === "OK" || sizes[0] === "0";
      assert.deepEqual(sizes, isRenamed ? ["0", String(SIZE)] : [String(SIZE), "1"]);
      assert.equal(rowsWithPrefix(shardOf(1).tip, elementRowPrefix).length, isRenamed ? SIZE : 0);
      assertClean();
    });
  }
}

test("the rows of each interrupted RENAME of one client are removed", async (t) => {
  const world = await start(t, 2);
  const { all, call, shardOf, when, assertClean } = world;
  const [to, from] = all.keys();
  await fillHash(world, from);
  const client = all.connect(0);
  const isSending = () => rowsWithPrefix(shardOf(0).tip, partlyMigratedKeyPrefix).length > 0;
  for (let round = 0; round < 2; round++) {
    const renamed = client.call(["RENAME", from, to]);
    await all.until(when(isSending).then(() => all.kill(1)));
    await all.time.advance(100);
    assert.deepEqual(rowsWithPrefix(shardOf(0).tip, elementRowPrefix), []);
    assert.match(String(await all.until(renamed)), /^-/);
    await all.restart(1);
  }
  assert.equal(await call("HLEN", from), String(SIZE));
  assertClean();
});

test("a script that needs the new name waits for an oversized RENAME", async (t) => {
  const world = await start(t, 2);
  const { all, shardOf, when, assertClean } = world;
  const [from, to] = all.keys();
  await fillHash(world, from);
  const renamed = all.connect(1).call(["RENAME", from, to]);
  const script = "redis.call('hset', KEYS[1], 'late', 1) return redis.call('hlen', KEYS[1])";
  const isSending = () => rowsWithPrefix(shardOf(1).tip, partlyMigratedKeyPrefix).length > 0;
  const length = when(isSending).then(() => all.connect(0).call(["EVAL", script, "1", to]));
  assert.deepEqual(await all.until(Promise.all([renamed, length])), ["OK", String(SIZE + 1)]);
  assertClean();
});

test("an oversized RENAME starts again if another namespace takes the name of its own", async (t) => {
  const world = await start(t, 3);
  const { all, shardOf, when, assertClean } = world;
  const [from, to] = all.keys();
  const [client, admin] = [all.connect(2), all.connect(0)];
  const run = (...commands: string[]) => all.until(client.pipeline(...commands));
  await run("NAMESPACE CREATE a", "NAMESPACE CREATE b", "NAMESPACE USE b", `HSET ${from} f v`);
  await run("NAMESPACE USE a");
  for (let first = 0; first < SIZE; first += BATCH) {
    const fields = numbers(BATCH, first).flatMap((number) => [nameOf(number), "v"]);
    await all.until(client.call(["HSET", from, ...fields]));
  }
  const isSending = () => rowsWithPrefix(shardOf(1).tip, partlyMigratedKeyPrefix).length > 0;
  const renamed = client.call(["RENAME", from, to]);
  await all.until(
    when(isSending).then(() => admin.pipeline("NAMESPACE MOVE a old", "NAMESPACE MOVE b a")),
  );
  assert.equal(await all.until(renamed), "OK");
  assert.deepEqual(await run(`HGETALL ${to}`, "NAMESPACE USE old", `HLEN ${from}`), [
    ["f", "v"],
    "OK",
    String(SIZE),
  ]);
  assertClean();
});

test("an oversized RENAME works on a full disk, as long as its reserve has room", async (t) => {
  const world = await start(t, 2);
  const { all, call, shardOf, when, assertClean } = world;
  const [from, to] = all.keys();
  await fillHash(world, from);
  let roomBytes = 1e6;
  const full = new CronosError("DISK_FULL", "Disk is full");
  t.mock.getter(DiskReserve.prototype, "cause", () => full);
  t.mock.getter(DiskReserve.prototype, "consumerRoomBytes", () => roomBytes);
  assert.equal(await call("RENAME", from, to), "OK");
  const isSending = () => rowsWithPrefix(shardOf(0).tip, partlyMigratedKeyPrefix).length > 0;
  void when(isSending).then(() => (roomBytes = 0));
  assert.match(String(await call("RENAME", to, from)), /Disk is full/);
  await all.time.advance(100);
  assert.deepEqual([all.keyCounts(), await call("HLEN", to)], [[0, 1], String(SIZE)]);
  assert.deepEqual(rowsWithPrefix(shardOf(0).tip, elementRowPrefix), []);
  assertClean();
});
