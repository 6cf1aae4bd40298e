/** Results, schedules, batches and change history count towards a storage quota. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedShards } from "../support/simulated-shards.ts";
import { defineJob } from "../../src/index.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { ShardAdminService } from "../../src/sharding/shard-admin-service.ts";

const refused = { code: "LIMIT_EXCEEDED" };
const text = (kb: number): string => "x".repeat(1_000 * kb);

async function setUp(t: TestContext, count = 1) {
  const all = await SimulatedShards.start(t, { count, balancer: "off" });
  const engine = all.engine(0);
  await all.until(engine.namespaces.create("team"));
  const limit = async (storageBytes: number) => {
    await all.until(engine.limits.set({ kind: "namespaces", name: "team" }, { storageBytes }));
  };
  /** Also checks that the changes have added up to what a new measurement finds. */
  const used = async (): Promise<number> => {
    await all.time.advance(2_500);
    const counted = engine.limits.list()[0]?.used;
    for (let shard = 0; shard < count; shard++) all.engine(shard).limits.measureAgain();
    await all.time.advance(2_500);
    assert.equal(counted, engine.limits.list()[0]?.used);
    return counted ?? assert.fail();
  };
  await limit(100_000);
  return { all, engine, team: createLibraryDatabase(engine).namespace("team"), limit, used };
}

test("results and dead letters count, are never rejected, and leave with their topic", async (t) => {
  const { all, team, used } = await setUp(t);
  const publish = (id: string) => all.until(team.events.publish({ topic: "t", id, payload: "x" }));
  await all.until(team.events.createGroup("g", "t"));
  for (const id of "abcd") await publish(id);
  const worker = team.events.work({ topic: "t", group: "g" }, (event) =>
    event.ack({ result: text(50) }),
  );
  assert.ok((await used()) > 200_000);
  await assert.rejects(publish("e"), refused);
  await all.until(worker.close());
  await all.until(team.events.deleteTopic("t"));
  assert.equal(await used(), 0);
});

test("a schedule counts, and is rejected if it does not fit", async (t) => {
  const { all, team, used } = await setUp(t);
  const schedule = (name: string) =>
    all.until(team.events.schedule({ topic: "t", name, cron: "0 0 1 1 *", payload: text(40) }));
  await schedule("a");
  await assert.rejects(
    schedule("b").then(() => schedule("c")),
    refused,
  );
  const bytes = await used();
  assert.ok(bytes > 40_000 && bytes <= 100_000, String(bytes));
});

test("the rows of a batch count for its namespace only", async (t) => {
  const { all, engine, team, used } = await setUp(t);
  const run = async (db: typeof team) => {
    const [child, join] = [defineJob<number, string>("child"), defineJob<void, void>("join")];
    const children = [1, 2, 3].map((n) => child.call(n));
    // oxlint-disable-next-line unicorn/no-thenable -- it is not a function
    await all.until(db.jobs.batch("b", children, { then: join.call() }));
    const worker = db.jobs.work(child, {}, () => text(10));
    await all.time.advance(1_000);
    await all.until(worker.close());
  };
  await run(createLibraryDatabase(engine).namespace("global"));
  assert.equal(await used(), 0);
  await run(team);
  // The event and the batch each keep the result.
  assert.ok((await used()) > 60_000);
});

for (const count of [1, 3]) {
  test(`views, validators and bindings count once: ${count} shards`, async (t) => {
    const { all, engine, team, used } = await setUp(t, count);
    const session = engine.openSession();
    session.useNamespace("team");
    const { documents, documentBindings } = engine;
    const sized = (kb: number) => new Map([["a", text(kb)]]);
    const run = (call: () => unknown) => all.until(Promise.resolve().then(call));
    const view = (bucket: string, kb: number) =>
      run(() => documents.createBucket(session.context, bucket, { others: sized(kb) }));
    const validate = (kb: number) =>
      run(() => documents.changeBucket(session.context, "b", { validator: sized(kb) }));
    const bind = (name: string, kb: number) =>
      run(() => {
        const change = { filter: new Map(), update: new Map([["$set", sized(kb)]]) };
        documentBindings.put(session.context, { name, topic: "t", bucket: "b", ...change });
      });
    await all.until(team.bucket("b").insert({ _id: 1 }));
    for (const define of [() => view("v", 30), () => validate(30), () => bind("a", 30)])
      await define();
    assert.equal(Math.round((await used()) / 10_000), 9);
    for (const define of [() => view("w", 20), () => validate(50), () => bind("b", 20)])
      await assert.rejects(define(), refused);
    await validate(0);
    await all.until(team.bucket("v").drop());
    documentBindings.delete(session.context, "a");
    assert.ok((await used()) < 1_000);
  });

  test(`change history counts, but never prevents deleting: ${count} shards`, async (t) => {
    const { all, engine, team, used } = await setUp(t, count);
    const [bucket, foreign] = [team.bucket("b"), engine.namespace("global").bucket("b")];
    for (const each of [bucket, foreign]) {
      await all.until(each.insertMany([1, 2].map((_id) => ({ _id, n: 0, text: text(5) }))));
      const changes = await all.until(Promise.resolve(each.watch()));
      void changes[Symbol.asyncIterator]()
        .next()
        .catch(() => {});
    }
    if (count > 1) {
      const control = new ShardAdminService({ shards: all.shards(0) });
      await all.until(
        control.change({ kind: "move bucket", namespace: "team", bucket: "b", shard: 2 }),
      );
    }
    const before = await used();
    await all.until(foreign.updateMany({}, { $inc: { n: 1 } }));
    assert.equal(await used(), before);
    const update = () => bucket.updateOne({ _id: 1 }, { $inc: { n: 1 } });
    // With a key on shard 0, the bucket's shard stores its changes when the commit finishes.
    const inTransaction = () =>
      team.transact(async (tx) => {
        await tx.keys().set(all.keyOn(0), "1");
        await tx.bucket("b").updateOne({ _id: 1 }, { $inc: { n: 1 } });
      });
    await all.until(inTransaction());
    assert.ok((await used()) > before + 5_000);
    await assert.rejects(async () => {
      for (let n = 0; n < 30; n++) await all.until(update()).then(() => all.time.advance(200));
    }, refused);
    await assert.rejects(all.until(inTransaction()), refused);
    await all.until(bucket.updateOne({ _id: 1 }, { $unset: { text: 1 } }));
    await all.until(bucket.deleteMany({}));
    await all.until(bucket.drop());
    assert.ok((await used()) > 80_000);
  });
}

test("at a quota, a worker can claim a document, but other updates cannot add data", async (t) => {
  const { all, team, limit } = await setUp(t);
  const jobs = team.bucket("jobs");
  await all.until(jobs.insertMany([{ _id: 1 }, { _id: 2 }]));
  await limit(1);
  const lock = (filter: object, worker: string) =>
    all.until(jobs.findOneAndUpdate({ ...filter }, { $set: { worker } }));
  await assert.rejects(lock({ _id: 1 }, "w"), refused);
  await assert.rejects(lock({ worker: null }, text(20)), refused);
  await lock({ worker: null }, "w");
});
