import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { serveDatabase } from "../../../test/support/grpc-database.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { SimulatedNode } from "../../../test/support/simulated-node.ts";
import { until } from "../../../test/support/until.ts";
import type { NamespacesApi } from "../keys/namespaces-api.ts";
import { open } from "../open/open.ts";

const event = { topic: "t", id: "1", payload: "x" };

test("events of different namespaces are isolated", async () => {
  const db = await open(":memory:");
  await db.namespaces.create("shop");
  const shop = db.namespace("shop").events;
  const at = db.clock.now() + 1000;
  assert.equal((await db.events.publish({ ...event, at })).duplicate, false);
  assert.equal((await shop.publish({ ...event, at, payload: "y" })).duplicate, false);
  assert.equal((await shop.publish({ ...event, at })).duplicate, true);
  assert.equal(Buffer.from((await shop.get("t", "1"))?.payload ?? "").toString(), "y");
  await shop.createGroup("g", "t");
  await shop.configureTopic("only", { partitions: 1 });
  assert.deepEqual(
    (await db.events.listTopics()).map(({ topic }) => topic),
    ["t"],
  );
  assert.deepEqual(
    (await shop.listTopics()).map(({ topic }) => topic),
    ["t", "only"],
  );
  assert.deepEqual(await db.events.getGroup("g"), []);
  assert.equal((await shop.listGroups()).length, 1);
  assert.equal((await shop.listPartitions("only")).length, 1);
  await assert.rejects(db.events.listPartitions("only"), { code: "NOT_FOUND" });
  assert.equal(await shop.cancel({ topic: "t", ids: ["1"] }), 1);
  assert.equal((await db.events.listPending({ topic: "t" })).items.length, 1);
  assert.equal((await shop.listPending({ topic: "t" })).items.length, 0);
  await db.close();
});

test("events and schedule runs are delivered within their namespace", async () => {
  const db = await open(":memory:");
  await db.namespaces.create("shop");
  const shop = db.namespace("shop").events;
  await shop.schedule({ topic: "t", name: "tick", cron: "* * * * * *", payload: "run" });
  assert.deepEqual(await db.events.listSchedules(), []);
  assert.equal((await shop.listSchedules()).length, 1);
  await db.transact((tx) => tx.eventsIn("shop").publish({ ...event, at: tx.now + 1 }));
  await db.clock.advance(1500);
  const seen: string[] = [];
  for await (const delivery of shop.subscribe({ topic: "t", group: "g" })) {
    seen.push(delivery.id.replace(/@.*/, "@"));
    await delivery.ack();
    if (new Set(seen).size === 2) break;
  }
  assert.deepEqual([...new Set(seen)].toSorted(), ["1", "tick@"]);
  assert.deepEqual(await db.events.listTopics(), []);
  await db.close();
});

test("events move with their namespace and are deleted when it is purged", async () => {
  const { engine: db } = await memoryEngine();
  await db.namespaces.create("a.b");
  const at = Date.now() + 1_000_000;
  await db.namespace("a.b").events.publish({ ...event, at });
  const { events } = db.namespace("a.b");
  await events.schedule({ topic: "t", name: "s", cron: "0 * * * *", payload: "x" });
  await db.namespaces.move("a", "c");
  const moved = db.namespace("c.b").events;
  assert.equal((await moved.listPending({ topic: "t" })).items.length, 1);
  await assert.rejects(db.namespace("a.b").events.listTopics(), { code: "NOT_FOUND" });
  const subscription = assert.rejects(
    moved.subscribe({ topic: "t" })[Symbol.asyncIterator]().next(),
    /Topic t was deleted/,
  );
  await moved.get("t", "1");
  await db.namespaces.remove("c");
  await assert.rejects(moved.publish({ ...event, at }), { code: "NOT_FOUND" });
  await db.namespaces.purge("c");
  await subscription;
  const { topics, schedules, eventsPending } = await db.stats();
  assert.deepEqual([topics, schedules, eventsPending], [0, 0, 0]);
  await db.namespaces.create("c.b");
  assert.deepEqual(await db.namespace("c.b").events.listTopics(), []);
  await db.close();
});

test("remote db.namespace(name).events operates on that namespace", async (t) => {
  const { remote, database, clock } = await serveDatabase(t);
  await database.namespaces.create("shop");
  const { events } = remote.namespace("shop");
  await events.publish({ ...event, at: clock.now() - 1 });
  assert.equal((await database.namespace("shop").events.listTopics()).length, 1);
  assert.deepEqual(await remote.events.listTopics(), []);
  for await (const delivery of events.subscribe({ topic: "t", group: "g" })) {
    assert.equal(delivery.id, "1");
    await delivery.ack();
    break;
  }
  const missing = remote.namespace("missing").events;
  await assert.rejects(missing.listTopics(), { code: "NOT_FOUND" });
  await assert.rejects(missing.publish({ ...event, at: 1 }), { code: "NOT_FOUND" });
});

const endlessPoll = { topic: "t", group: "g", count: 1, waitMs: Infinity };

const displacements: Record<string, (namespaces: NamespacesApi) => Promise<unknown>> = {
  moved: (namespaces) => namespaces.move("a", "c"),
  removed: (namespaces) => namespaces.remove("a"),
  replaced: (namespaces) => Promise.all([namespaces.move("a", "c"), namespaces.create("a.b")]),
};

for (const [change, displace] of Object.entries(displacements)) {
  test(`a poll ends when its namespace is ${change}`, async (t) => {
    const db = await EngineFixture.start(t);
    const codes: string[] = [];
    for (const path of ["a.b", "other"]) {
      await db.engine.namespaces.create(path);
      const { taken } = db.engine.eventsOf(path).takeEncoded(endlessPoll);
      taken.catch(({ code }) => codes.push(`${path} ${code}`));
    }
    await db.waitForIdle();
    await displace(db.engine.namespaces);
    await db.advance(100);
    assert.deepEqual(codes, ["a.b NOT_FOUND"]);
  });
}

test("workers stay with a namespace that is moved, and outlive its removal", async (t) => {
  const { remote, database } = await serveDatabase(t);
  await database.namespaces.create("a");
  const seen: string[] = [];
  const scopes = { local: database.eventsOf("a"), remote: remote.namespace("a").events };
  const workers = Object.entries(scopes).map(([group, events]) =>
    events.work({ topic: "t", group }, () => void seen.push(group)),
  );
  await scopes.local.publish(event);
  await until(() => seen.length === 2);
  await database.namespaces.move("a", "b");
  await database.eventsOf("b").publish({ ...event, id: "2" });
  await until(() => seen.length === 4);
  await database.namespaces.remove("b");
  await Promise.all(workers.flatMap((worker) => [worker.close(), worker.done]));
});

test("schedules continue after a move, and stop after a removal, also across a restart", async () => {
  const node = new SimulatedNode(1);
  let db = await node.open();
  await db.namespaces.create("a.b");
  await db.eventsOf("a.b").schedule({ topic: "t", name: "s", cron: "* * * * * *", payload: "x" });
  await db.namespaces.move("a", "c");
  await node.clock.advance(3500);
  const { eventsReady } = await db.stats();
  assert.ok(eventsReady >= 3);
  await db.namespaces.remove("c");
  await node.clock.advance(100_000);
  assert.equal((await db.stats()).eventsReady, eventsReady);
  node.die("kill", 5000);
  db = await node.open();
  await node.clock.advance(100_000);
  assert.equal((await db.stats()).eventsReady, eventsReady);
  await db.close();
});

for (const [change, displace] of Object.entries(displacements)) {
  test(`waits for a result or output end when their namespace is ${change}`, async (t) => {
    const { remote, database } = await serveDatabase(t);
    await database.namespaces.create("a.b");
    const events = database.eventsOf("a.b");
    await events.publish(event);
    const codes: unknown[] = [];
    for (const each of [remote.namespace("a.b").events, events]) {
      each.result("t", "1", { waitMs: Infinity }).catch(({ code }) => codes.push(code));
      each
        .readOutput({ topic: "t", id: "1" }, { waitMs: Infinity })
        .catch(({ code }) => codes.push(code));
    }
    await remote.namespace("a.b").events.listTopics();
    await displace(database.namespaces);
    await until(() => codes.length === 4);
    assert.deepEqual(new Set(codes), new Set(["NOT_FOUND"]));
  });
}

test("a worker continues if the move of its namespace is lost", async (t) => {
  const db = await EngineFixture.start(t);
  await db.engine.namespaces.create("a");
  const events = db.engine.eventsOf("a");
  const seen: string[] = [];
  const worker = events.work({ topic: "t" }, ({ id }) => void seen.push(id));
  worker.done.catch(({ code }) => seen.push(code));
  await db.waitForIdle();
  db.failAppend();
  await assert.rejects(db.engine.namespaces.move("a", "b"));
  await db.advance(2000);
  await events.publish(event);
  await db.advance(100);
  assert.deepEqual(seen, ["1"]);
});

test("a poll continues if the move of its namespace is lost", async (t) => {
  const db = await EngineFixture.start(t);
  await db.engine.namespaces.create("a");
  const events = db.engine.eventsOf("a");
  const { taken } = events.takeEncoded(endlessPoll);
  await db.waitForIdle();
  db.failAppend();
  await assert.rejects(db.engine.namespaces.move("a", "b"));
  await db.advance(2000);
  await events.publish(event);
  await db.advance(100);
  assert.equal((await taken).length, 1);
});

for (const where of ["local", "remote"] as const) {
  test(`a ${where} worker whose path is reused gets only the jobs of the new namespace`, async (t) => {
    const { remote, database } = await serveDatabase(t);
    await database.namespaces.create("a");
    const scope = where === "local" ? database.eventsOf("a") : remote.namespace("a").events;
    const seen: string[] = [];
    const worker = scope.work({ topic: "t" }, ({ id }) => void seen.push(id));
    await database.eventsOf("a").publish({ ...event, id: "before" });
    await until(() => seen.length === 1);
    await database.namespaces.move("a", "b");
    await database.namespaces.create("a");
    const moved = database.eventsOf("b");
    await moved.publishBatch(["old1", "old2"].map((id) => ({ ...event, id })));
    await database.eventsOf("a").publish({ ...event, id: "new" });
    await until(() => database.clock.advance(100).then(() => seen.length > 1));
    assert.deepEqual(seen, ["before", "new"]);
    const attempts: number[] = [];
    moved.work({ topic: "t" }, ({ attempt }) => void attempts.push(attempt));
    await until(() => attempts.length === 2);
    assert.deepEqual(attempts, [1, 1]);
    await Promise.all([worker.close(), worker.done]);
  });
}
