import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { BucketShards } from "../../../test/support/sharded-buckets.ts";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { must } from "../../base/assert.ts";
import { CATALOG_LEASE_MS, RECORD_WAIT_MS_MAX, UNCONCERNED_WAIT_MS_MAX } from "./catalog-feed.ts";

/** Starts shards with a bucket and a topic on shard 1. */
async function tenant(t: TestContext) {
  const db = await BucketShards.start(t, { balancer: "off" });
  const { all } = db;
  const topics = new TopicShards(all);
  await db.run({ create: "b" });
  await db.move("b", 1);
  await topics.create("t", 1);
  const engine = all.engine(1);
  let count = 0;
  const insert = () => engine.bucket("b").insert({});
  const publish = () =>
    engine.events.publish({ topic: "t", id: `${count++}`, payload: "x", in: 50 });
  const findRun = () => engine.bucket("workflow.w").findOne({});
  const partition = async (): Promise<void> => {
    must(all.processes[1]).host.die();
    await all.settle();
  };
  return { db, all, topics, insert, publish, findRun, partition };
}

test("a shard serves its buckets and topics while the meta shard restarts", async (t) => {
  const { db, all, topics, insert, publish, findRun } = await tenant(t);
  await all.time.advance(2 * CATALOG_LEASE_MS);
  all.kill(0);
  await all.settle();
  const since = all.time.monotonic();
  await all.until(Promise.all([insert(), publish(), findRun()]));
  const { inbox, subscription } = await topics.subscribe({ topic: "t", group: "g" }, 2);
  await all.time.advance(100);
  await all.until(subscription.ack(must(inbox.deliveries[0]).deliveryId));
  assert.ok(all.time.monotonic() - since < 1_000);
  await all.restart(0);
  assert.equal((await db.find("b")).length, 1);
  assert.equal(await all.until(topics.events.eventState("t", "0")), "acknowledged");
});

type Tenant = Awaited<ReturnType<typeof tenant>>;

for (const [name, use, change] of [
  ["a dropped bucket", "insert", ({ db }: Tenant) => db.send({ drop: "b" })],
  ["a deleted topic", "publish", ({ topics }: Tenant) => topics.events.deleteTopic("t")],
  ["a new workflow bucket", "findRun", ({ db }: Tenant) => db.send({ create: "workflow.w" })],
] as const) {
  test(`a partitioned shard stops before ${name} is acknowledged`, async (t) => {
    const world = await tenant(t);
    await world.partition();
    await world.all.until<unknown>(world[use]());
    await world.all.until<unknown>(change(world), 100);
    await assert.rejects(world.all.until<unknown>(world[use](), 500), { code: "UNAVAILABLE" });
  });
}

test("a partitioned shard delays no changes of other buckets, and keeps its data from moving", async (t) => {
  const { db, all, insert, partition } = await tenant(t);
  await partition();
  const since = all.time.monotonic();
  await db.run({ create: "other" });
  await db.move("other", 2);
  await db.run({ drop: "other" });
  assert.ok(all.time.monotonic() - since < 1_000);
  const refused = assert.rejects(db.beginMove("b", 2));
  await all.until(Promise.all([insert(), refused]), 500);
  await all.restart(1);
  assert.equal((await db.find("b")).length, 1);
});

test("every shard finds a workflow bucket as soon as it exists, and after a restart", async (t) => {
  const { db, all, findRun } = await tenant(t);
  assert.equal(await all.until(findRun()), undefined);
  await db.run({ insert: "workflow.w", documents: [{ _id: "a" }] });
  assert.deepEqual(await all.until(findRun()), { _id: "a" });
  await all.restart(0);
  assert.deepEqual(await all.until(findRun()), { _id: "a" });
});

test("a frozen shard delays the changes of other shards only once, and catches up", async (t) => {
  const db = await BucketShards.start(t, { balancer: "on" });
  const { all } = db;
  const admin = all.connect(0);
  await admin.pipeline("NAMESPACE CREATE a", "NAMESPACE CREATE b", "NAMESPACE CREATE c");
  const $db = must((await all.shards(0).namespacesByHome()).get(1)?.[0]);
  const { clock } = must(all.processes[2]);
  for (const name of ["first", "second"]) {
    clock.pause();
    const since = all.time.monotonic();
    assert.equal(await all.until(admin.call(`NAMESPACE CREATE ${name}`), 100), "OK");
    await db.run({ insert: name, documents: [{ _id: 1 }], $db });
    await db.run({ createIndexes: name, indexes: [{ key: { k: 1 }, name }], $db });
    const waits = (all.time.monotonic() - since) / UNCONCERNED_WAIT_MS_MAX;
    assert.equal(Math.floor(waits), 1);
    clock.resume();
    await all.settle();
    assert.equal(await all.connect(2).call(`NAMESPACE USE ${name}`), "OK");
    assert.deepEqual(await db.find(name, { $db }, 2), [{ _id: 1 }]);
  }
  assert.deepEqual(db.stored(), [0, 2, 0]);
});

test("revocations and changes of its own buckets wait for a frozen shard", async (t) => {
  const { db, all } = await tenant(t);
  const { clock } = must(all.processes[1]);
  const admin = all.connect(0);
  const changes: (() => Promise<unknown>)[] = [
    () => admin.call("NAMESPACE REMOVE n0"),
    () => admin.call("ACL SETUSER default -flushall"),
    () => db.send({ drop: "b" }),
  ];
  for (const [at, change] of changes.entries()) {
    clock.pause();
    await all.until(admin.call(`NAMESPACE CREATE n${at}`), 100);
    let isAcknowledged = false;
    const done = change().then(() => (isAcknowledged = true));
    await all.time.advance(3 * UNCONCERNED_WAIT_MS_MAX);
    assert.equal(isAcknowledged, false);
    clock.resume();
    await all.until(done);
  }
});

const resp =
  (...commands: string[]) =>
  ({ all }: Tenant) =>
    all.connect(2).pipeline(...commands);

const waitingChanges: Record<string, (world: Tenant) => Promise<unknown>> = {
  "a removed namespace": resp("NAMESPACE REMOVE n"),
  "a transaction that removes a namespace": (world) =>
    resp("MULTI", `SET ${world.all.keys()[2]} 1`, "NAMESPACE REMOVE n", "EXEC")(world),
  "a changed user": resp("ACL SETUSER default -flushall"),
  "a flush of scripts": resp("SCRIPT FLUSH"),
  "a dropped collection": ({ db }) => db.send({ drop: "b" }),
  "a dropped bucket": ({ all }) => all.engine(0).bucket("b").drop(),
  "a new index": ({ all }) => all.engine(0).bucket("b").createIndex({ k: 1 }),
  "a new workflow bucket": ({ db }) => db.send({ create: "workflow.w" }),
};

for (const [name, change] of Object.entries(waitingChanges)) {
  test(`other clients continue while ${name} waits for a frozen shard`, async (t) => {
    const world = await tenant(t);
    const { all } = world;
    const other = all.connect(0);
    await all.until(other.pipeline("NAMESPACE CREATE n", "SCRIPT LOAD return"));
    const { clock } = must(all.processes[1]);
    clock.pause();
    let isAcknowledged = false;
    const done = change(world).then(() => (isAcknowledged = true));
    await all.settle();
    await all.time.advance(RECORD_WAIT_MS_MAX);
    for (let second = 0; second < 5; second++) {
      const writes = [
        other.call(`SET ${all.keys()[0]} 1`),
        world.db.send({ insert: "own", documents: [{}] }),
      ];
      const since = all.time.monotonic();
      await all.until(Promise.all(writes), 1);
      const ms = all.time.monotonic() - since;
      assert.ok(ms < 20, `Writes took ${ms} ms in second ${second}`);
      await all.time.advance(1_000);
    }
    assert.equal(isAcknowledged, false);
    clock.resume();
    await all.until(done);
  });
}

for (const protocol of ["MongoDB", "the library"]) {
  test(`a first watch through ${protocol} delays only streams while a shard is frozen`, async (t) => {
    const { db, all } = await tenant(t);
    const { documents, shardParts } = all.engine(0);
    const watch = () => documents.openFeed(shardParts.openSession().context, { bucket: "b" });
    const stream = { aggregate: "b", pipeline: [{ $changeStream: {} }], cursor: {} };
    const { clock } = must(all.processes[1]);
    clock.pause();
    const first = protocol === "MongoDB" ? db.send(stream) : watch();
    await all.settle();
    // MongoDB's stream first waits for the shard's recent changes.
    await all.time.advance(protocol === "MongoDB" ? 11_000 : 1_000);
    const second = watch();
    assert.equal(await all.isPending(all.connect(0).call(`SET ${all.keys()[0]} 1`)), false);
    assert.equal(await all.isPending(Promise.race([first, second])), true);
    clock.resume();
    await all.until(Promise.all([first, second]));
  });
}
