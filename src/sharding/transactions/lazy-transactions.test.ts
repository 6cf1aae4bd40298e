import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { sessionOn, singleUseToken } from "../../../test/support/coordinated-library.ts";
import { BucketShards, retryableWriteFields } from "../../../test/support/sharded-buckets.ts";
import { TopicShards } from "../../../test/support/sharded-topics.ts";

/** Shard 2 has the bucket "b" and the topic "t", and the meta shard has the bucket "shared". */
async function start(t: TestContext) {
  const db = await BucketShards.start(t, { balancer: "off" });
  for (const insert of ["b", "shared"]) await db.run({ insert, documents: [{ _id: 0, n: 0 }] });
  await db.move("b", 2);
  await new TopicShards(db.all).create("t", 2);
  await db.all.time.advance(5000);
  return { db, all: db.all };
}

async function order({ session, tx }: ReturnType<typeof sessionOn>, id: number): Promise<void> {
  await session.begin();
  await tx.bucket("b").updateOne({ _id: 0 }, { $inc: { n: 1 } });
  await tx.events.publish({ topic: "t", id: `e${id}`, payload: "x", in: 3_600_000 });
  await session.commit(singleUseToken(id), Buffer.from("receipt"));
}

test("a transaction at the shard of its data is one record, and needs no other shard", async (t) => {
  const { db, all } = await start(t);
  assert.deepEqual(await db.recordsOf(() => all.until(order(sessionOn(all, 2), 1))), [0, 0, 1]);
  for (const shard of [0, 1]) all.processes[shard]?.clock.pause();
  assert.equal(await all.isPending(order(sessionOn(all, 2), 2)), false);
  assert.deepEqual(await db.find("b", {}, 2), [{ _id: 0, n: 2 }]);
});

test("a frozen shard does not stop transactions across the others", async (t) => {
  const { all } = await start(t);
  const [first, , third] = all.keys();
  all.processes[1]?.clock.pause();
  const since = all.time.monotonic();
  await all.until(order(sessionOn(all, 0), 1));
  const replies = all.connect(0).pipeline("BEGIN", `SET ${first} 1`, `SET ${third} 1`, "COMMIT");
  assert.deepEqual(await all.until(replies), ["OK", "OK", "OK", "OK"]);
  assert.ok(all.time.monotonic() - since < 100);
});

test("any shard finds a token, also after the token's shard has been removed", async (t) => {
  const { all } = await start(t);
  const outcomeAt = (shard: number, id: number) =>
    all.until(sessionOn(all, shard).session.outcomeOf(singleUseToken(id)));
  await all.until(order(sessionOn(all, 2), 1));
  for (const shard of [0, 1, 2]) assert.equal(String(await outcomeAt(shard, 1)), "receipt");
  await assert.rejects(outcomeAt(1, 2), /never will be/);
  await assert.rejects(all.until(order(sessionOn(all, 2), 2)), /looked up before the commit/);
  await all.spreadOver(1);
  all.kill(2);
  assert.equal(String(await outcomeAt(0, 1)), "receipt");
});

test("a lookup reports no abort while a shard is down", async (t) => {
  const { all } = await start(t);
  await all.until(order(sessionOn(all, 2), 1));
  all.kill(2);
  const outcome = sessionOn(all, 0).session.outcomeOf(singleUseToken(1));
  await assert.rejects(all.until(outcome, 500), { code: "UNAVAILABLE" });
});

test("a read from a further shard never shows half of a transaction", async (t) => {
  const { all } = await start(t);
  const [, second, third] = all.keys();
  const writer = all.connect(0);
  const write = (n: number) => all.until(writer.call(`MSET ${second} ${n} ${third} ${n}`));
  const { session, tx } = sessionOn(all, 2);
  const read = async (key: string) => String(await all.until(tx.keys().get(key)));
  await write(1);
  await all.until(session.begin());
  assert.equal(await read(second), "1");
  await write(2);
  await assert.rejects(read(third), { code: "CONFLICT" });
  // The retry has one snapshot of both shards, so it cannot conflict again.
  await all.until(session.begin());
  assert.equal(await read(third), "2");
  await write(3);
  assert.equal(await read(second), "2");
  await all.until(session.commit());
});

test("a transaction on another shard uses, joins and creates buckets of the meta shard", async (t) => {
  const { db, all } = await start(t);
  const { session, tx } = sessionOn(all, 2);
  const run = async () => {
    await session.begin();
    for (const name of ["b", "shared"]) await tx.bucket(name).updateOne({}, { $set: { n: 5 } });
    await tx.bucket("new").insert({ _id: 1 });
    const $lookup = { from: "shared", localField: "n", foreignField: "n", as: "same" };
    const joined = await tx.bucket("b").aggregate([{ $lookup }]).toArray();
    await session.commit(singleUseToken(1));
    return joined;
  };
  assert.deepEqual(await all.until(run()), [{ _id: 0, n: 5, same: [{ _id: 0, n: 5 }] }]);
  assert.deepEqual(await db.find("new"), [{ _id: 1 }]);
});

for (const outage of ["frozen", "killed"]) {
  test(`transactions between two shards commit while the meta shard is ${outage}`, async (t) => {
    const { db, all } = await start(t);
    await db.run({ create: "a" });
    await db.move("a", 1);
    const [, second, third] = all.keys();
    if (outage === "killed") all.kill(0);
    else all.processes[0]?.clock.pause();
    await all.settle();
    const library = async (id: number) => {
      const { session, tx } = sessionOn(all, id);
      await session.begin();
      for (const name of ["a", "b"]) await tx.bucket(name).insert({});
      await tx.events.publish({ topic: "t", id: `e${id}`, payload: "x", in: 3_600_000 });
      await session.commit(singleUseToken(id));
    };
    const mongo = async (id: number) => {
      const inside = { ...retryableWriteFields(id, 1), autocommit: false };
      await db.run({ insert: "a", documents: [{}], startTransaction: true, ...inside }, id);
      await db.run({ insert: "b", documents: [{}], ...inside }, id);
      await db.run({ commitTransaction: 1, $db: "admin", ...inside }, id);
    };
    const inserts = ["BUCKET.INSERT a DOCS {}", "BUCKET.INSERT b DOCS {}"];
    const commands = ["BEGIN", `MSET ${second} 1 ${third} 1`, ...inserts, "COMMIT"];
    for (const process of [1, 2]) {
      const since = all.time.monotonic();
      await all.until(library(process));
      assert.ok(all.time.monotonic() - since < 100);
      await mongo(process);
      assert.equal((await all.until(all.connect(process).pipeline(...commands))).at(-1), "OK");
      assert.ok(all.time.monotonic() - since < (outage === "frozen" ? 1_200 : 200));
    }
    await all.restart(0);
    assert.deepEqual(db.stored(), [1, 6, 7]);
  });
}
