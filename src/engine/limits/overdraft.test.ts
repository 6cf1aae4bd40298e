/** Consumers drain queues at a quota, in a full cache and on a full disk, within bounds. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  advanceAndSettle,
  isDiskFullError,
  KiB,
  putSizedRow,
  TestDisk,
} from "../../../test/support/full-disk.ts";
import { startFillableShards } from "../../../test/support/fillable-shards.ts";

const namespace = { kind: "namespaces", name: "global" } as const;
const text = (kb: number): string => "x".repeat(1_000 * kb);

for (const count of [1, 3]) {
  for (const limit of ["quota", "cache", "disk"] as const) {
    test(`consumers drain queues at a full ${limit}: ${count} shards`, async (t) => {
      const { call, multi, fill } = await startFillableShards(t, count);
      await call(`RPUSH @0jobs ${text(30)} b c d e`);
      await call(`SADD @1set ${text(30)} b`);
      await call(`HSET @1hash a ${text(30)}`);
      await call(`SET @2text ${text(30)}`);
      for (const id of [1, 2, 3]) await call(`XADD @1stream ${id} f v`);
      await fill[limit]();
      for (const line of [
        "XGROUP CREATE @1stream g 0",
        "XGROUP CREATE @2new g 0 MKSTREAM",
        "XGROUP CREATECONSUMER @1stream g first",
        "XREADGROUP GROUP g second STREAMS @1stream >",
        "XCLAIM @1stream g third-consumer 0 1",
        "XAUTOCLAIM @1stream g fourth-consumer 0 0",
        "XACK @1stream g 1 2 3",
        "LMOVE @0jobs @1taken LEFT LEFT",
        "BLMOVE @0jobs @2taken LEFT LEFT 0",
        "RPOPLPUSH @0jobs @0taken",
        `SMOVE @1set @2members ${text(30)}`,
        "RENAME @1taken @2longer-name",
        "RENAME @1hash @0longer-name",
        "RENAME @2text @1longer-name",
        "EVAL redis.call('SET',KEYS[2],redis.call('LPOP',KEYS[1])) 2 @0jobs @2lock",
      ]) {
        assert.doesNotMatch(await call(line), /^-/, line.slice(0, 50));
      }
      const refused = limit === "disk" ? /^-MISCONF/ : /^-OOM/;
      assert.match(await call("SET @2other 1"), refused);
      assert.match(await call("XADD @1stream * f v"), refused);
      assert.match(await multi("LPOP @0jobs", `SET @1other ${text(20)}`), refused);
      assert.equal(await multi("LPOP @0jobs", "SET @1other 1"), "d,OK");
      assert.equal(await multi("DEL @1longer-name", `SET @2other ${text(25)}`), "1,OK");
    });
  }

  test(`a worker's scripts store progress and results, within bounds: ${count} shards`, async (t) => {
    const { all, call, quota, limits } = await startFillableShards(t, count);
    const add = (key: string, kb: number) =>
      call(`EVAL return(redis.call('APPEND',KEYS[1],ARGV[1])) 1 ${key} ${text(kb)}`);
    const take = () =>
      call("EVAL return(redis.call('RPOPLPUSH',KEYS[1],KEYS[2])) 2 @1wait @1active");
    const finish = (id: string) =>
      call(
        `EVAL redis.call('LREM',KEYS[1],1,'${id}');return(redis.call('SET',KEYS[2],ARGV[1])) ` +
          `2 @1active @0result${id} ${text(20)}`,
      );
    await call("RPUSH @1wait b a");
    await quota(1);
    assert.match(await add("@0log", 1), /^-OOM/);
    assert.equal(await take(), "a");
    for (const key of ["@0log", "@1log", "@2log"]) assert.doesNotMatch(await add(key, 1), /^-/);
    assert.equal(await finish("a"), "OK");
    assert.match(await call("SET @0other 1"), /^-OOM/);
    const producer = all.connect(0).call("EVAL return(redis.call('SET',KEYS[1],1)) 1 other");
    assert.match(String(await all.until(producer)), /^-OOM/);
    for (let added = 0; !(await add("@2log", 10)).startsWith("-OOM"); await all.time.advance(200))
      assert.ok(++added < 20);
    assert.ok((limits.list()[0]?.used ?? 0) < 200_000);
    assert.deepEqual([await take(), await finish("b")], ["b", "OK"]);
  });

  test(`what consumers add at a quota is bounded: ${count} shards`, async (t) => {
    const { all, call, multi, quota, limits } = await startFillableShards(t, count);
    await call("RPUSH @0jobs a b");
    await quota(1);
    let added = 0;
    while (
      !(
        await multi("LMOVE @0jobs @0jobs LEFT RIGHT", `SET @${added % 3}k${added} ${text(10)}`)
      ).startsWith("-OOM")
    ) {
      assert.ok(++added < 25);
      await all.time.advance(200);
    }
    assert.ok(added > 10 && (limits.list()[0]?.used ?? 0) < 200_000);
    // Writes that only consume still pass, up to a ceiling of their own.
    assert.equal(await call("LMOVE @0jobs @1taken LEFT LEFT").then(({ length }) => length), 1);
    for (added = 0; (await call(`XGROUP CREATE @1s ${added}${text(5)} 0 MKSTREAM`)) === "OK";)
      assert.ok(++added < 20);
  });
}

test("a quota applies to the sum of a transaction's parts on all shards", async (t) => {
  const { call, quota } = await startFillableShards(t, 3);
  await quota(100_000);
  const mset = (name: string, kb: number) =>
    call(`MSET ${[0, 1, 2].map((n) => `@${n}${name} ${text(kb)}`).join(" ")}`);
  assert.match(await mset("a", 80), /^-OOM/);
  assert.equal(await mset("b", 30), "OK");
  assert.match(await mset("c", 5), /^-OOM/);
  assert.equal(await call("DBSIZE"), "3");
});

test("a rate limit does not reject XACK", async (t) => {
  const { all, call, limits } = await startFillableShards(t, 1);
  await all.until(limits.set(namespace, { requestsPerSecond: 1 }));
  await call("GET k");
  await call("GET k");
  assert.match(await call("GET k"), /^-BUSY/);
  assert.equal(await call("XACK stream g 1"), "0");
});

test("on a full disk, consumers may use half of the reserve", async () => {
  const disk = new TestDisk();
  const opened = await disk.open();
  const { shard } = opened;
  disk.otherBytes = disk.totalBytes - 120 * KiB;
  await putSizedRow(opened, "first", 1);
  await advanceAndSettle(opened, 2_000);
  await putSizedRow(opened, "second", 1).catch(() => {});
  await advanceAndSettle(opened);
  const consume = (key: string, size: number) =>
    shard.execute((tx) => {
      tx.consume(0);
      tx.reserve(key, size).fill("v");
    });
  await assert.rejects(putSizedRow(opened, "new"), isDiskFullError);
  await assert.rejects(consume("large", 20 * KiB), isDiskFullError);
  let added = 0;
  await assert.rejects(async () => {
    for (; added < 30; added++) await consume(`k${added}`, 4 * KiB);
  }, isDiskFullError);
  assert.ok(added > 2 && (await disk.freeBytes()) > 32 * KiB, String(added));
  await shard.execute((tx) => tx.delete("k0"));
  await shard.close();
});
