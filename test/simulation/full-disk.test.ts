/**
 * Fills the disk of a simulated node. Writers must get a clear error while reads and subscriptions
 * continue. Once space is freed, writes must work again and no acknowledged data may be missing.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { isCronosError } from "../../src/base/errors.ts";
import type { Engine } from "../../src/engine/engine.ts";
import { defineJob } from "../../src/jobs/define-job.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { numberedDocuments } from "../support/documents-database.ts";
import { documentOf, encodeObject } from "../support/documents-fixture.ts";
import { Inbox, waitForIdle } from "../support/engine-fixture.ts";
import { serveResp } from "../support/resp-database.ts";
import { SimulatedNode } from "../support/simulated-node.ts";
import { SimulatedShards } from "../support/simulated-shards.ts";
import { seeds } from "../support/torture.ts";
import { until } from "../support/until.ts";

const topic = "t";
const farFuture = Date.UTC(2040, 0, 1);
const settings = { segmentBytes: 8192, indexIntervalBytes: 1024 };
/** Enough time for the database to notice that space is available again. */
const recoveryMs = 600;

async function subscribe(db: Engine, group: string, hasRoom = true): Promise<Inbox> {
  const inbox = new Inbox();
  inbox.hasCapacity = hasRoom;
  const options = { topic, group, batchSize: 1, credits: 100 };
  inbox.subscription = await db.events.subscribeEncoded(options, inbox);
  return inbox;
}

/** Publishes until the disk is full; returns the ids that were acknowledged. */
async function publishUntilFull(db: Engine): Promise<string[]> {
  const stored: string[] = [];
  for (let n = 0; ; n++) {
    const id = `e${n}`;
    try {
      await db.events.publish({ topic, id, at: farFuture, payload: "x".repeat(100) });
      stored.push(id);
    } catch (error) {
      assert.ok(isCronosError(error, "DISK_FULL"), String(error));
      assert.match(error.message, /full|ENOSPC/);
      return stored;
    }
  }
}

async function pendingIds(db: Engine): Promise<string[]> {
  const { items } = await db.events.listPending({ topic, limit: 10_000 });
  return items.map(({ id }) => id).sort();
}

test("a full disk refuses writes with DISK_FULL while reads and deliveries continue", async () => {
  const node = new SimulatedNode(1, settings);
  const db = await node.open();
  for (let n = 0; n < 5; n++) {
    await db.events.publish({ topic, id: `due${n}`, at: 1, payload: "x" });
  }
  const inbox = await subscribe(db, "before", false);
  await node.settle();
  assert.equal(inbox.ids.length, 1);
  node.disk.setCapacity(node.disk.usedBytes + 3000);
  const stored = await publishUntilFull(db);
  assert.deepEqual(await pendingIds(db), stored.toSorted());
  for (const id of stored) assert.equal((await db.events.get(topic, id))?.id, id);
  inbox.hasCapacity = true;
  inbox.subscription.resume();
  await node.settle();
  assert.equal(new Set(inbox.ids).size, 5);
  const again = db.events.publish({ topic, id: "again", at: 1, payload: "x" });
  await assert.rejects(again, (error) => isCronosError(error, "DISK_FULL"));
  assert.match(db.notWritable() ?? "", /full|ENOSPC/i);
  assert.ok(node.warnings.some((warning) => warning.includes("read-only")));

  node.disk.setCapacity(Number.MAX_SAFE_INTEGER);
  await node.clock.advance(recoveryMs);
  assert.equal(db.notWritable(), undefined);
  await db.events.publish({ topic, id: "after", at: farFuture, payload: "x" });
  assert.deepEqual(await pendingIds(db), [...stored, "after"].sort());
  await db.close();
});

test("events that fall due on a full disk are delivered once there is space", async () => {
  const node = new SimulatedNode(2, settings);
  const db = await node.open();
  const inbox = await subscribe(db, "g");
  const at = node.clock.now() + 1000;
  await db.events.publish({ topic, id: "soon", at, payload: "x" });
  node.disk.setCapacity(node.disk.usedBytes);
  await publishUntilFull(db);
  await node.clock.advance(5000);
  node.disk.setCapacity(Number.MAX_SAFE_INTEGER);
  await node.clock.advance(recoveryMs);
  assert.deepEqual(inbox.ids, ["soon"]);
  await inbox.ackAll();
  await db.close();
});

test("a database that is killed on a full disk reopens without data loss", async () => {
  for (const [n, seed] of seeds(60).entries()) {
    const node = new SimulatedNode(seed, settings);
    let db = await node.open();
    await db.events.publish({ topic, id: "first", at: farFuture, payload: "x" });
    node.disk.setCapacity(node.disk.usedBytes + 7040 + n * 40);
    const stored = ["first", ...(await publishUntilFull(db))];
    if (seed % 2 === 0) await node.clock.advance(node.random.below(recoveryMs));
    node.die(seed % 3 === 0 ? "power loss" : "kill");
    db = await node.open();
    const found = new Set(await pendingIds(db));
    assert.deepEqual(
      stored.filter((id) => !found.has(id)),
      [],
      `seed ${seed}`,
    );
    node.disk.setCapacity(Number.MAX_SAFE_INTEGER);
    await node.clock.advance(recoveryMs);
    await db.events.publish({ topic, id: "after", at: farFuture, payload: "x" });
    await db.close();
  }
});

/** Simulates other programs filling all but a few KB, and waits until the database notices. */
async function fillByOthers(
  node: SimulatedNode,
  db: Engine,
  leftBytes = 700 * 1024,
): Promise<void> {
  node.disk.setCapacity(node.disk.usedBytes + 64 * 1024 * 1024);
  const others = await node.disk.open("others", { mode: "write" });
  await others.truncate((await node.disk.freeBytes("data")) - leftBytes);
  await others.close();
  await node.clock.advance(2000);
  await db.keys.set("noticed", "x");
  await node.clock.advance(1000);
  assert.match(db.notWritable() ?? "", /^Disk is full/);
}

test("operations that free space still work on a full disk", async () => {
  const node = new SimulatedNode(3);
  const db = await node.open();
  const { events, keys, namespaces } = db;
  await namespaces.create("old");
  for (let n = 0; n < 10; n++) {
    await keys.set(`k${n}`, "x".repeat(100));
    await db.namespace("old").keys.set(`k${n}`, "x".repeat(100));
    await db.zmap().set(`k${n}`, "x".repeat(100));
    await events.publish({ topic: "old", id: `e${n}`, at: farFuture, payload: "x" });
    await events.publish({ topic, id: `later${n}`, at: farFuture, payload: "x" });
    const payload = "x".repeat(3000);
    await events.publish({ topic, id: `due${n}`, at: node.clock.now() + 5000, payload });
  }
  await keys.set("expires", "x".repeat(100), { px: 5000 });
  await events.schedule({ topic: "cron", name: "s", cron: "0 0 1 1 *", payload: "x" });
  await db.series("old").createDatabase();
  await db.series("old").write("cpu value=1");
  const documents = db.bucket("b");
  await documents.insertMany(Array.from({ length: 50 }, (_, n) => ({ n, text: "x".repeat(500) })));
  await documents.watch().opened;
  const inbox = await subscribe(db, "g");
  await fillByOthers(node, db);

  await assert.rejects(keys.set("new", "x"), (error) => isCronosError(error, "DISK_FULL"));
  assert.deepEqual(await publishUntilFull(db), []);
  await node.clock.advance(5000);
  assert.equal(inbox.ids.length, 10, "what is due is delivered");
  const [failed = "", done = ""] = inbox.received.map(({ deliveryId }) => deliveryId);
  const outcomes = [inbox.subscription.nack(failed, "e"), inbox.subscription.ack(done)];
  const [nack, ack] = await Promise.allSettled(outcomes);
  assert.deepEqual([nack?.status, ack?.status], ["rejected", "fulfilled"]);
  for (const { deliveryId } of inbox.received.slice(2)) await inbox.subscription.ack(deliveryId);
  assert.equal(await keys.delete("k1", "k2"), 2);
  await db.zmap().delete("k1");
  await db.zmap().deleteRange({ begin: "k2", end: "k5" });
  assert.equal(await documents.deleteOne({ n: 1 }), 1);
  assert.equal(await documents.deleteMany({ n: { $lt: 40 } }), 39);
  await db.bucket("c").watch().opened;
  await documents.drop();
  assert.equal(await events.cancel({ topic, ids: ["later1"] }), 1);
  assert.equal(await events.deleteSchedule("cron", "s"), true);
  assert.equal(await events.deleteTopic("old"), true);
  await db.namespace("old").bucket("c").watch().opened;
  await namespaces.remove("old");
  await namespaces.purge("old");
  await events.runRetention();
  const statements = ["DELETE FROM cpu WHERE value = 1", "DROP MEASUREMENT cpu"];
  for (const statement of [...statements, "DROP DATABASE old"]) {
    for await (const row of db.series("old").rows(statement)) assert.fail(JSON.stringify(row));
  }
  await db.admin.compact();
  assert.match(db.notWritable() ?? "", /^Disk is full/);

  await node.disk.remove("others");
  await node.clock.advance(1000);
  assert.equal(db.notWritable(), undefined);
  await keys.set("new", "x");
  await db.close();
});

/** Returns a full disk with a consumer of one event at a time, which has received the first. */
async function fullDiskWithJobs(reserveLeft: number, jobs: Record<string, number>) {
  const node = new SimulatedNode(5);
  const db = await node.open();
  let at = node.clock.now() + 10_000;
  for (const [id, bytes] of Object.entries(jobs))
    await db.events.publish({ topic, id, at: ++at, payload: "x".repeat(bytes) });
  const inbox = new Inbox();
  const options = { topic, group: "g", batchSize: 1, credits: 1, handlers: 1 };
  inbox.subscription = await db.events.subscribeEncoded(options, inbox);
  await fillByOthers(node, db, reserveLeft);
  await node.clock.advance(at - node.clock.now());
  const respond = async (outcome: Parameters<typeof db.events.settleEncoded>[1]) => {
    await db.events.settleEncoded(must(inbox.received.at(-1)).deliveryId, outcome);
    await node.settle();
  };
  return { node, db, inbox, respond };
}

const failure = { ok: false, error: "card expired", isFinal: true } as const;
const success = { ok: true, result: JSON.stringify("r".repeat(20_000)) } as const;

test("on a full disk, workers continue after failures and results", async () => {
  const jobs = { dead: 20_000, retried: 20_000, result: 1, next: 1 };
  const { db, inbox, respond } = await fullDiskWithJobs(6 * 2 ** 20, jobs);
  await respond(failure);
  await respond({ ok: false, error: "bank down" });
  await respond(success);
  assert.deepEqual(inbox.ids, Object.keys(jobs));
  await assert.rejects(db.keys.set("new", "x"), { code: "DISK_FULL" });
  await db.close({ timeoutMs: 0 });
});

for (const [outcome, state] of [
  [failure, "dead"],
  [success, "acknowledged"],
] as const) {
  test(`a refused outcome is stored as soon as there is space: ${state}`, async () => {
    const { node, db, inbox, respond } = await fullDiskWithJobs(700 * 1024, { a: 20_000, b: 1 });
    await assert.rejects(respond(outcome), { code: "DISK_FULL" });
    await node.clock.advance(100_000);
    assert.deepEqual(inbox.ids, ["a"]);
    await node.disk.remove("others");
    await node.clock.advance(2500);
    assert.deepEqual(inbox.ids, ["a", "b"]);
    await respond({ ok: true });
    await node.clock.advance(100_000);
    assert.deepEqual(inbox.ids, ["a", "b"]);
    const { items } = await db.events.listDeadLetters({ topic });
    assert.deepEqual(
      items.map(({ lastError }) => lastError),
      state === "dead" ? [failure.error] : [],
    );
    await db.close();
  });
}

/** Lets handlers and background work run between the seconds. */
async function passSeconds(node: SimulatedNode, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second++) {
    await node.clock.advance(1000);
    await waitForIdle();
  }
}

test("jobs that need space do not use up their attempts on a full disk", async () => {
  const node = new SimulatedNode(5);
  const db = await node.open();
  const at = node.clock.now() + 10_000;
  const ids = Array.from({ length: 30 }, (_, n) => `e${n}`);
  await db.events.publishBatch(ids.map((id) => ({ topic, id, at, payload: "x" })));
  db.events.work({ topic, onFailure() {} }, ({ id }) => db.keys.set(id, "done"));
  await fillByOthers(node, db, 6 * 2 ** 20);
  await passSeconds(node, 120);
  await node.disk.remove("others");
  await passSeconds(node, 5);
  assert.equal(await db.keys.exists(...ids), ids.length);
  await db.close();
});

test("a binding writes its events in order after a full disk", async () => {
  const node = new SimulatedNode(5);
  const db = await node.open();
  const session = db.openSession();
  await db.events.configureTopic(topic, { partitions: 1 });
  const update = documentOf({ $push: { seen: "$$event.payload" } });
  const target = { bucket: "b", filter: documentOf({ _id: 1 }), update, isUpsert: true };
  db.documentBindings.put(session.context, { name: "b", topic, ...target });
  await session.settled();
  const at = node.clock.now() + 10_000;
  const seen = Array.from({ length: 10 }, (_, n) => `${n}`.padEnd(3000, "p"));
  for (const [n, text] of seen.entries())
    await db.events.publish({ topic, id: `e${n}`, at: at + 300 * n, payload: `"${text}"` });
  await fillByOthers(node, db, 6 * 2 ** 20);
  await passSeconds(node, 50);
  assert.equal(await db.bucket("b").findOne({}), undefined);
  await node.disk.remove("others");
  await passSeconds(node, 5);
  assert.deepEqual(await db.bucket("b").findOne({}), { _id: 1, seen });
  await db.close();
});

test("on a full disk, consumers of lists, sorted sets and streams continue", async (t) => {
  const node = new SimulatedNode(4);
  const db = await node.open();
  const server = await serveResp(db, node.clock);
  t.after(() => server.close());
  const client = server.pipe();
  const jobs = Array.from({ length: 1000 }, (_, n) => `job${n}`);
  await db.keys.list.push("list", ...jobs);
  await db.keys.sorted.addMany(
    "sorted",
    jobs.map((member, score) => ({ member, score })),
  );
  await client.pipeline(...jobs.map((job, n) => `XADD stream 1-${n} job ${job}`));
  await client.call("XGROUP CREATE stream group 0");
  await fillByOthers(node, db);

  const consuming = [
    ...Array.from({ length: 100 }, () => "ZPOPMIN sorted"),
    ...jobs.slice(100, 300).flatMap((job, n) => (n % 2 === 0 ? [`LREM list 1 ${job}`] : [])),
    "BZPOPMIN sorted 1",
    "LMOVE list active LEFT RIGHT",
    "BRPOPLPUSH list active 1",
    "LREM active 1 job0",
    "XREADGROUP GROUP group ann COUNT 100 STREAMS stream >",
    "XREADGROUP GROUP group ann NOACK COUNT 1 STREAMS stream >",
    "XREADGROUP GROUP group ann STREAMS stream 0",
    "XAUTOCLAIM stream group robert 0 0",
    "XACK stream group 1-0",
    "XDEL stream 1-0",
    "XTRIM stream MAXLEN 990",
    "BEGIN",
    "LPOP list",
    "COMMIT TOKEN 5b0f7c1e-5f0a-4a52-9a55-0d1c2f6f8a11",
  ];
  for (const command of consuming) {
    assert.doesNotMatch(String(await client.call(command)), /full|ERR/, command);
  }
  const sizes = await client.pipeline("ZCARD sorted", "LLEN list", "XLEN stream");
  assert.deepEqual(sizes, ["899", "897", "990"]);
  for (const command of ["RPUSH list x", "ZADD sorted 1 x", "XADD stream * a b"]) {
    assert.match(String(await client.call(command)), /Disk is full/, command);
  }
  const [, , commit] = await client.pipeline("BEGIN", "RPUSH list x", "COMMIT TOKEN other");
  assert.match(String(commit), /Disk is full/);
});

test("createIndexes() fails when the disk fills up, and a background build pauses", async (t) => {
  const node = new SimulatedNode(1, settings);
  const db = await node.open();
  const { documents } = db;
  const session = db.openSession();
  const rows = numberedDocuments(3_000, (id) => ({ a: `${id}`.repeat(20), b: `${id}`.repeat(20) }));
  await documents.insert(session.context, { bucket: "b", documents: rows.map(encodeObject) });
  await session.settled();
  const states = (): string => {
    return documents
      .listIndexes(session.context, "b")
      .map(({ name, state }) => `${name} ${state}`)
      .join();
  };
  // Only the reserve is left, which the database notices after its next write.
  await node.clock.advance(2 * recoveryMs);
  const full = t.mock.method(node.disk, "freeBytes", async () => 1_000_000);
  const indexes = [{ key: documentOf({ a: 1 }) }, { key: documentOf({ b: 1 }) }];
  documents.beginIndexes(session.context, "b", indexes.slice(0, 1));
  const created = Promise.resolve(documents.createIndexes(session.context, "b", indexes));
  const refused = assert.rejects(created, (error) => isCronosError(error, "DISK_FULL"));
  await until(() => node.warnings.some((each) => each.startsWith("Index cannot be built now")));
  await node.clock.advance(2 * recoveryMs);
  await refused;
  await node.settle();
  assert.equal(states(), "a_1 building");

  full.mock.restore();
  await node.clock.advance(3 * recoveryMs);
  await until(() => states() === "a_1 ready");
  await documents.createIndexes(session.context, "b", indexes);
  assert.equal(states(), "a_1 ready,b_1 ready");
  await db.close();
});

test("a seek that a full disk refuses skips no event", async () => {
  const node = new SimulatedNode(1, settings);
  const db = await node.open();
  await db.events.publish({ topic, id: "due", at: 1, payload: "x" });
  await db.events.createGroup("g", topic);
  node.disk.setCapacity(node.disk.usedBytes + 3000);
  await publishUntilFull(db);
  await assert.rejects(db.events.seekGroup("g", topic, { position: "latest" }), {
    code: "DISK_FULL",
  });
  node.disk.setCapacity(Number.MAX_SAFE_INTEGER);
  await node.clock.advance(recoveryMs);
  const inbox = await subscribe(db, "g");
  await node.settle();
  assert.deepEqual(inbox.ids, ["due"]);
  await db.close();
});

test("a worker with a new or changed failure policy starts on a full disk", async () => {
  const node = new SimulatedNode(5);
  const engine = await node.open();
  const db = createLibraryDatabase(engine);
  const jobs = [
    defineJob("new", { retry: { attempts: 3 } }),
    defineJob("changed", { retry: { attempts: 4 } }),
    defineJob("forwarded", { deadLetterTopic: "dead" }),
  ];
  await db.events.setFailurePolicy("changed", { retry: { attempts: 3 } });
  for (const job of jobs) await db.jobs.add(job, 1);
  await fillByOthers(node, engine, 6 * 2 ** 20);
  const handled: string[] = [];
  for (const job of jobs) db.jobs.work(job, {}, () => void handled.push(job.topic));
  await passSeconds(node, 2);
  const started = handled.toSorted();
  await db.close({ timeoutMs: 0 });
  assert.deepEqual(started, ["changed", "forwarded", "new"]);
});

test("a starting worker can declare its limits, version and schedule on a full disk", async () => {
  const node = new SimulatedNode(5);
  const db = await node.open();
  const { events } = db;
  await events.createGroup("g", topic);
  await fillByOthers(node, db, 6 * 2 ** 20);
  const limits = { perKey: { tag: "user", concurrency: 1 }, rate: { events: 5, perMs: 3_600_000 } };
  const schedule = { topic, name: "cron", cron: "0 0 * * *", payload: "x" };
  for (let start = 0; start < 2; start++) {
    assert.deepEqual((await events.limitGroup("g", topic, limits)).limits, limits);
    assert.equal(
      await events.deployWorkflow({ topic: "workflow.w", version: 2, runsPerKey: 1 }),
      true,
    );
    await events.schedule(schedule);
  }
  for (const refused of [{ name: "second" }, { payload: "x".repeat(10_000) }])
    await assert.rejects(events.schedule({ ...schedule, ...refused }), { code: "DISK_FULL" });
  await db.close();
});

test("the DISK_FULL error of a shard names the compaction", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const { disk } = must(all.storages[1]);
  disk.setCapacity(disk.usedBytes + 256 * 1024);
  const client = all.connect(1);
  let reply = "";
  for (let n = 0; n < 1000 && !reply.includes("MISCONF"); n++)
    reply = String(
      await all.until(client.call(`SET ${all.keyOn(1, `k${n}`)} ${"x".repeat(4000)}`)),
    );
  assert.match(reply, /delete data .* another shard's file .* cronosdb compact/);
});

const declarations: Record<string, (db: Engine, topic: string) => Promise<unknown>> = {
  "failure policies": (db, name) => db.events.setFailurePolicy(name, { retry: { attempts: 3 } }),
  schedules: (db, name) =>
    db.events.schedule({ topic: name, name: "s", cron: "0 0 * * *", payload: "x".repeat(1000) }),
};

for (const [what, declare] of Object.entries(declarations)) {
  test(`the ${what} of new topics leave half of the reserve for deletions`, async () => {
    const node = new SimulatedNode(5);
    const db = await node.open();
    await declare(db, topic);
    const half = 4 * 2 ** 20;
    await fillByOthers(node, db, half + 40_000);
    await declare(db, "first");
    await assert.rejects(
      async () => {
        for (let n = 0; n < 200; n++) await declare(db, `${n}`.padStart(200, "t"));
      },
      { code: "DISK_FULL" },
    );
    // A worker that declares the same again can still start.
    await declare(db, topic);
    await db.close();
  });
}
