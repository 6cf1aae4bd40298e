import assert from "node:assert/strict";
import { test } from "node:test";
import { sessionOn } from "../../../test/support/coordinated-library.ts";
import { keyedDocuments, retryableWriteFields } from "../../../test/support/sharded-buckets.ts";
import type { BucketShards } from "../../../test/support/sharded-buckets.ts";
import { startTenants } from "../../../test/support/sharded-tenants.ts";
import { seeds } from "../../../test/support/torture.ts";
import { until } from "../../../test/support/until.ts";
import { must } from "../../base/assert.ts";
import { sleep } from "../../ports/sleep.ts";
import { CATALOG_LEASE_MS, UNCONCERNED_WAIT_MS_MAX } from "../links/catalog-feed.ts";

/** Inserts a document in each of `count` MongoDB transactions, and does not retry. */
async function insertInTransactions(
  db: BucketShards,
  client: { session: number; $db: string },
  count: number,
): Promise<void> {
  const { session, $db } = client;
  for (let number = 1; number <= count; number++) {
    const inside = { ...retryableWriteFields(session, number), autocommit: false };
    for (const command of [
      { insert: "x", documents: [{}], startTransaction: true, $db },
      { commitTransaction: 1, $db: "admin" },
    ]) {
      const reply = await db.send({ ...command, ...inside }, session % 3);
      assert.equal(reply["errmsg"] ?? reply["writeErrors"], undefined);
      await sleep(db.all.time, db.all.random.below(4));
    }
  }
}

for (const seed of seeds(1, 30)) {
  test(`a bucket that a transaction creates goes home, and no transaction fails, seed ${seed}`, async (t) => {
    const { db, all } = await startTenants(t, 1, { seed, delayMsMax: 2 });
    const work = async (): Promise<void> => {
      await insertInTransactions(db, { session: 9, $db: "t2" }, 1);
      await Promise.all(
        [1, 2, 3].map((session) => insertInTransactions(db, { session, $db: "t2" }, 5)),
      );
    };
    await all.until(work(), 1);
    assert.deepEqual(db.stored(), [1, 16, 0]);
  });

  test(`a bucket that goes home does not abort the next tenant's first transaction, seed ${seed}`, async (t) => {
    const { db, all, settled } = await startTenants(t, 0, { seed, delayMsMax: 2 });
    for (let session = 1; session <= 6; session++)
      await all.until(insertInTransactions(db, { session, $db: `t${session}` }, 1), 1);
    await settled();
    assert.deepEqual(db.stored(), [2, 2, 2]);
  });

  test(`no transaction of any namespace fails while one moves, seed ${seed}`, async (t) => {
    const { db, all, request, settled } = await startTenants(t, 2, { seed, delayMsMax: 2 });
    await db.run({ insert: "x", documents: keyedDocuments(1_100, 1), $db: "t2" });
    const clients = ["t1", "t2", "t2"].map(($db, session) =>
      insertInTransactions(db, { session, $db }, 12),
    );
    await request({ kind: "move namespace", namespace: "t2", shard: 2 });
    await all.until(Promise.all(clients), 1);
    await settled();
    assert.deepEqual(db.stored(), [13, 0, 1_125]);
  });
}

test("what MULTI and BEGIN create goes home, but only after a long transaction has ended", async (t) => {
  const { all, connect, settled, shardsOf } = await startTenants(t, 2);
  const client = await connect("t2", 2);
  const writes = (name: string) => [
    `BUCKET.INSERT ${name} DOCS {}`,
    `EVENT.PUBLISH ${name} 1 IN 0 x`,
  ];
  await all.until(client.pipeline("MULTI", ...writes("a"), "EXEC"));
  await settled();
  const slow = await connect("t2");
  await all.until(slow.pipeline("BEGIN", "BUCKET.INSERT a DOCS {}"));
  await all.until(client.pipeline("BEGIN", ...writes("b"), "COMMIT"));
  await settled();
  assert.deepEqual([shardsOf("t2", "a"), shardsOf("t2", "b")], ["1111", "1110"]);
  assert.equal(await all.until(slow.call("COMMIT")), "OK");
  await all.restart(0);
  await settled();
  assert.equal(shardsOf("t2", "b"), "1111");
});

test("a move of a namespace neither delays nor aborts the transactions of others", async (t) => {
  const { db, all, connect, request, settled, shardsOf } = await startTenants(t, 3);
  const keys = all.keys();
  const clients = [await connect("t1", 1), await connect("t3", 0)];
  const watcher = await connect("t2");
  const inside = { ...retryableWriteFields(1, 1), autocommit: false };
  const insert = { insert: "x", documents: [{}], $db: "t3", ...inside };
  for (const client of clients)
    await all.until(client.pipeline("BEGIN", "ZSET a 1", "BUCKET.INSERT x DOCS {}"));
  await all.until(watcher.call(`WATCH ${keys[1]}`));
  await db.run({ ...insert, startTransaction: true });
  const since = all.time.monotonic();
  await request({ kind: "move namespace", namespace: "t2", shard: 2 });
  await settled();
  assert.equal(shardsOf("t2"), "2222");
  assert.ok(all.time.monotonic() - since < 1_000);
  const rest = [...keys.map((key) => `SET ${key} 1`), "ZSET b 1", "COMMIT"];
  for (const client of clients)
    assert.deepEqual(await all.until(client.pipeline(...rest)), Array(5).fill("OK"));
  await db.run(insert);
  await db.run({ commitTransaction: 1, $db: "admin", ...inside });
  assert.deepEqual((await all.until(watcher.pipeline("MULTI", "SET a 1", "EXEC")))[2], ["OK"]);
  assert.deepEqual(db.stored(), [2, 0, 5]);
});

for (const homes of [[2], [2, 1]]) {
  test(`a transaction conflicts if its ordered map moves to shard ${homes.join(" and ")}`, async (t) => {
    const { all, connect, settled } = await startTenants(t, 2);
    const sessions = [sessionOn(all, 0), sessionOn(all, 1)] as const;
    for (const { session } of sessions) await all.until(session.begin());
    await all.until(sessions[0].tx.zmap("t2").set("k", "lost"));
    for (const shard of homes) {
      await all.until(all.shards(0).balancer.moveNamespace("t2", shard));
      await settled();
    }
    await assert.rejects(all.until(sessions[0].session.commit()), { code: "CONFLICT" });
    await assert.rejects(all.until(sessions[1].tx.zmap("t2").get("k")), { code: "CONFLICT" });
    assert.equal(await all.until((await connect("t2")).call("ZGET k")), "v");
  });
}

/** Runs transactions of t2 for 20 s while shard 2 is frozen, and returns their total delay. */
async function delayWhileFrozen(
  { all, connect }: Awaited<ReturnType<typeof startTenants>>,
  names: readonly string[],
  replies = /^OK$/,
): Promise<number> {
  const client = await connect("t2", 1);
  let delayMs = 0;
  for (
    let count = 0, end = all.time.monotonic() + 2 * CATALOG_LEASE_MS;
    all.time.monotonic() < end;
  ) {
    const name = must(names[count++ % names.length]);
    const since = all.time.monotonic();
    const writes = [`BUCKET.INSERT ${name} DOCS {}`, `EVENT.PUBLISH ${name} ${count} IN 0 x`];
    const [, , , reply] = await all.until(client.pipeline("BEGIN", ...writes, "COMMIT"));
    assert.match(String(reply), replies);
    const ms = all.time.monotonic() - since;
    if (ms > 100) delayMs += ms;
    await all.time.advance(200);
  }
  return delayMs;
}

test("new buckets and topics go home past a frozen shard, and their tenant waits only once", async (t) => {
  const world = await startTenants(t, 2);
  must(world.all.processes[2]).clock.pause();
  const delayMs = await delayWhileFrozen(world, ["x", "a", "b", "c"]);
  assert.ok(delayMs < 1.1 * UNCONCERNED_WAIT_MS_MAX, `Transactions waited for ${delayMs} ms`);
  assert.deepEqual(
    ["a", "b", "c"].map((name) => world.shardsOf("t2", name)),
    ["1111", "1111", "1111"],
  );
});

test("a requested move waits for a frozen shard without holding its tenant's calls", async (t) => {
  const world = await startTenants(t, 2);
  must(world.all.processes[2]).clock.pause();
  for (const kind of ["bucket", "topic"] as const) {
    const model = must(world.all.shards(0).placer.models.find((each) => each.kind === kind));
    const item = must([...model.list((_, { shards }) => shards[0] === 1)][0]);
    void world.all.shards(0).placer.move(item, { shard: 0 });
  }
  // A move to a given shard does not wait for the end of transactions.
  const delayMs = await delayWhileFrozen(world, ["x"], /^OK$|^-NOT_COMMITTED .* moved/);
  assert.ok(delayMs < 1.1 * UNCONCERNED_WAIT_MS_MAX, `Transactions waited for ${delayMs} ms`);
  assert.equal(world.shardsOf("t2"), "1100");
});

test("a shard that freezes while a bucket is copied does not stall its tenant repeatedly", async (t) => {
  const world = await startTenants(t, 2, { delayMsMax: 2 });
  const { db, all } = world;
  await db.run({ insert: "x", documents: keyedDocuments(3_100, 1), $db: "t2" });
  const { placer } = all.shards(0);
  const model = must(placer.models.find(({ kind }) => kind === "bucket"));
  const item = must([...model.list((_, { shards }) => shards[0] === 1)][0]);
  await all.until(placer.move(item, { shard: 0 }));
  const moving = t.mock.method(model, "move");
  void placer.moveNew(item, 1);
  await until(() => all.time.advance(1).then(() => moving.mock.callCount() > 0), {
    everyTurn: true,
  });
  // The first pause needs one round trip.
  await all.time.advance(6);
  must(all.processes[2]).clock.pause();
  const delayMs = await delayWhileFrozen(world, ["x"]);
  assert.ok(delayMs < 1.1 * UNCONCERNED_WAIT_MS_MAX, `Transactions waited for ${delayMs} ms`);
  assert.equal(world.shardsOf("t2"), "1111");
});
