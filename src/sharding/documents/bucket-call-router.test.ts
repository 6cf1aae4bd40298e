import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketShards, keyedDocuments } from "../../../test/support/sharded-buckets.ts";
import { latch } from "../../../test/support/library-database.ts";
import { must } from "../../base/assert.ts";
import { backgroundPacerOf } from "../../ports/background-pacer.ts";
import { sleep } from "../../ports/sleep.ts";
import { moveHome, startAtHome } from "../../../test/support/home-histories.ts";

const add = 'BUCKET.UPDATE b {} {"$inc":{"n":1}} ALL';

test("MULTI, scripts and BEGIN are atomic over keys and a divided bucket", async (t) => {
  const db = await BucketShards.divided(t, 12);
  const key = db.all.keyOn(2);
  const call = `redis.call('${add.split(" ").join("','")}')`;
  const script = ["EVAL", `${call} return redis.call('INCR', KEYS[1])`, "1", key];
  const undone = ["BEGIN", add, `INCR ${key}`, "ROLLBACK"];
  const work = [0, 1, 2].flatMap((process) => [
    db.all.connect(process).pipeline("MULTI", add, `INCR ${key}`, "EXEC", script, ...undone),
    db.all.connect(process).pipeline("MULTI", add, "EXEC", add),
  ]);
  assert.doesNotMatch(String(await db.all.until(Promise.all(work))), /-[A-Z]/);
  assert.equal(await db.all.until(db.all.connect(0).call(`GET ${key}`)), "6");
  assert.equal((await db.find("b", { filter: { n: 12 } })).length, 12);
});

test("a transaction conflicts with a move of its bucket", async (t) => {
  const db = await BucketShards.divided(t, 12);
  const client = db.all.connect(1);
  await db.all.until(client.pipeline("BEGIN", add));
  await db.move("b", 2);
  assert.match(String(await db.all.until(client.call("COMMIT"))), /^-NOT_COMMITTED/);
  assert.deepEqual(await db.find("b"), keyedDocuments(12));
});

test("the library's transactions and bindings write on other shards", async (t) => {
  const db = await BucketShards.divided(t, 0);
  const engine = db.all.engine(0);
  engine.documentBindings.put(engine.openSession().context, {
    name: "in",
    topic: "t",
    bucket: "b",
  });
  const done = engine.transactAsync(async (tx) => {
    await tx.bucket("b").insertMany(keyedDocuments(6));
    await assert.rejects(tx.bucket("b").insertMany(keyedDocuments(20, 5)), {
      code: "ALREADY_EXISTS",
    });
  });
  await db.all.until(done);
  for (const each of keyedDocuments(6, 6)) {
    const payload = JSON.stringify(each);
    const at = db.all.time.now();
    await db.all.until(engine.events.publish({ topic: "t", id: `e${each["_id"]}`, at, payload }));
  }
  await db.all.time.advance(1_000);
  assert.deepEqual(await db.find("b"), keyedDocuments(12));
});

test("EXEC does nothing if only the meta shard has no link to a bucket's shard", async (t) => {
  const db = await BucketShards.divided(t, 12);
  await db.move("b", 2);
  const client = db.all.connect(1);
  const key = db.all.keyOn(1);
  const dial = t.mock.method(db.all.shards(2).links, "dial", () => {});
  db.all.shards(0).links.drop(2);
  const answers = await db.all.until(client.pipeline("MULTI", `INCR ${key}`, add, "EXEC"));
  dial.mock.restore();
  assert.match(String(answers.at(-1)), /^-/);
  assert.equal(await db.all.until(client.call(`GET ${key}`)), undefined);
});

test("a binding writes many events in one transaction, and skips those that fail", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.move("b", 1);
  const engine = db.all.engine(0);
  const at = db.all.time.now() + 100;
  engine.documentBindings.put(engine.openSession().context, {
    name: "in",
    topic: "t",
    bucket: "b",
  });
  const published = [...keyedDocuments(300), { _id: 0 }, ...keyedDocuments(100, 300)].map(
    (each, n) => {
      return engine.events.publish({ topic: "t", id: `e${n}`, at, payload: JSON.stringify(each) });
    },
  );
  await db.all.until(Promise.all(published));
  const [, records = 0] = await db.recordsOf(() => sleep(db.all.time, 500));
  assert.equal((await db.find("b")).length, 400);
  assert.ok(records > 0 && records < 50, `${records} records`);
});

test("MULTI and scripts on documents need no shard of another namespace, unless they use it", async (t) => {
  const db = await startAtHome(t, 1);
  for (const $db of ["global", "other"])
    await db.run({ insert: "b", documents: [{ _id: 0 }], $db });
  await moveHome(db, 2, "other");
  const call = `return redis.call('${add.split(" ").join("','")}')`;
  const run = async (...commands: (string | string[])[]): Promise<void> => {
    const replies = [0, 1].map((process) => db.all.connect(process).pipeline(...commands));
    assert.doesNotMatch(String(await db.all.until(Promise.all(replies))), /-[A-Z]/);
  };
  await run("MULTI", add, "NAMESPACE USE other", add, "EXEC");
  await run("MULTI", add, "NAMESPACE USE other", ["EVAL", call, "0"], "EXEC");
  assert.deepEqual(await db.find("b", { $db: "other" }), [{ _id: 0, n: 4 }]);
  db.all.processes[2]?.clock.pause();
  const began = db.all.time.now();
  await run("MULTI", add, "EXEC", ["EVAL", call, "0"]);
  assert.ok(db.all.time.now() - began < 1_000);
  assert.deepEqual(await db.find("b"), [{ _id: 0, n: 8 }]);
});

test("bindings that wait for their end in a shutdown write nothing, so their events keep their order", async (t) => {
  const db = await BucketShards.divided(t, 0);
  await db.move("b", 1);
  const engine = db.all.engine(0);
  await db.all.until(engine.events.configureTopic("t", { partitions: 1 }));
  const spec = { name: "in", topic: "t", bucket: "b" };
  engine.documentBindings.put(engine.openSession().context, spec);
  const publish = (n: number, at: number) =>
    engine.events.publish({ topic: "t", id: `e${n}`, at, payload: JSON.stringify({ n }) });
  const now = db.all.time.now();
  await db.all.until(Promise.all([publish(0, now + 100), publish(1, now + 200)]));
  const turn = latch();
  const pacer = backgroundPacerOf(must(db.all.processes[0]).clock);
  const admit = t.mock.method(pacer, "admit", () => turn.opened).mock;
  const closed = engine.close();
  await db.all.time.advance(150);
  admit.restore();
  turn.open();
  await db.all.until(closed);
  await db.all.restart(0);
  await db.all.time.advance(2_000);
  assert.deepEqual(await db.find("b", { projection: { _id: 0 } }), [{ n: 0 }, { n: 1 }]);
});
