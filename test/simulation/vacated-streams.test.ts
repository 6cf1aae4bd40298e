/** Change streams end when their namespace is moved or removed, wherever their history is. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { must } from "../../src/base/assert.ts";
import { mongoErrorCodes } from "../../src/mql/mql-error.ts";
import { historyShardOf, moveHome, streamCommand } from "../support/home-histories.ts";
import { BucketShards, cursorBatchOf, cursorIdOf } from "../support/sharded-buckets.ts";
import type { PlainDocument } from "../support/sharded-buckets.ts";

const { ChangeStreamHistoryLost, NamespaceNotFound } = mongoErrorCodes;
const $db = "tenant";

const layouts = [
  { count: 1, changeHistory: "shared" },
  { count: 3, changeHistory: "shared" },
  { count: 3, changeHistory: "home" },
] as const;

async function start(t: TestContext, layout: (typeof layouts)[number]) {
  const db = await BucketShards.start(t, layout);
  const { all } = db;
  const process = layout.count - 1;
  const api = all.engine(0).namespaces;
  const command = ($changeStream: PlainDocument, other?: PlainDocument) => {
    return { aggregate: "b", pipeline: [{ $changeStream }], cursor: {}, $db, ...other };
  };
  /** Each read returns the ids of the new documents, or the code of the error. */
  const open = async (options: PlainDocument = {}, other: PlainDocument = {}) => {
    const getMore = cursorIdOf(await db.run(command(options, other), process));
    const collection = other["aggregate"] === 1 ? "$cmd.aggregate" : "b";
    const more = { getMore, collection, maxTimeMS: 50, $db: other["$db"] ?? $db };
    const stream = {
      token: undefined as unknown,
      async read(): Promise<unknown> {
        const reply = await db.ask(more, process);
        if (reply["code"] !== undefined) return reply["code"];
        stream.token = (reply["cursor"] as PlainDocument)["postBatchResumeToken"];
        return cursorBatchOf(reply).map((it) => (it["documentKey"] as PlainDocument)["_id"]);
      },
    };
    return stream;
  };
  return {
    db,
    api,
    open,
    engine: all.engine(process),
    insert: (_id: string, name = $db) => db.run({ insert: "b", documents: [{ _id }], $db: name }),
    resume: async (resumeAfter: unknown) => (await db.ask(command({ resumeAfter })))["code"],
    vacate: (how: "move" | "purge") =>
      all.until(
        how === "move" ? api.move($db, "elsewhere") : api.remove($db).then(() => api.purge($db)),
      ),
  };
}

for (const layout of layouts) {
  for (const how of ["move", "purge"] as const) {
    const label = JSON.stringify(layout);

    test(`a ${how} ends streams after their last change, and voids their tokens: ${label}`, async (t) => {
      const { db, open, insert, resume, vacate } = await start(t, layout);
      await insert("first");
      const [current, behind, whole] = [
        await open(),
        await open(),
        await open({}, { aggregate: 1 }),
      ];
      if (layout.count > 1) await moveHome(db, 1, $db);
      if (layout.changeHistory === "home") assert.equal(historyShardOf(db, $db), 1);
      await insert("old");
      assert.deepEqual(await current.read(), ["old"]);
      await vacate(how);
      await insert("new");
      assert.equal(await current.read(), NamespaceNotFound);
      for (const stream of [behind, whole])
        assert.deepEqual([await stream.read(), await stream.read()], [["old"], NamespaceNotFound]);
      assert.equal(await resume(current.token), ChangeStreamHistoryLost);

      const next = await open();
      await insert("newer");
      assert.deepEqual(await next.read(), ["newer"]);
      assert.equal(await resume(next.token), undefined);
    });

    test(`a ${how} ends the waiting watches of descendants: ${label}`, async (t) => {
      const { db, api, engine, vacate } = await start(t, layout);
      await db.all.until(api.create("tenant.child"));
      const changes = engine.namespace("tenant.child").bucket("b").watch();
      const client = db.all.connect(layout.count - 1);
      await db.all.until(Promise.all([changes.opened, client.call("NAMESPACE USE tenant.child")]));
      const next = changes[Symbol.asyncIterator]().next();
      const reply = client.call("BUCKET.WATCH *");
      assert.ok(await db.all.isPending(Promise.race([next, reply])));
      const rejected = assert.rejects(next, { code: "NOT_FOUND", message: /tenant\.child/ });
      await vacate(how);
      await db.all.until(rejected);
      assert.match(String(await db.all.until(reply)), /^-NOSUCHNAMESPACE /);
    });
  }

  test(`a stream waits for its database, and ignores others: ${JSON.stringify(layout)}`, async (t) => {
    const { open, insert, vacate } = await start(t, layout);
    const [early, neighbor] = [await open(), await open({}, { $db: "tenant2" })];
    const all = await open({ allChangesForCluster: true }, { aggregate: 1, $db: "admin" });
    await insert("old");
    await vacate("purge");
    const later = await open();
    await insert("new");
    await insert("other", "tenant2");
    assert.deepEqual([await early.read(), await early.read()], [["old"], NamespaceNotFound]);
    assert.deepEqual([await later.read(), await neighbor.read()], [["new"], ["other"]]);
    assert.deepEqual(await all.read(), ["old", "new", "other"]);
  });
}

test("a stream ends at a successor's change that has overtaken the marker", async (t) => {
  const { engine, open, insert, vacate } = await start(t, layouts[0]);
  await insert("old");
  const stream = await open();
  t.mock.method(engine.documents, "endFeeds", () => {});
  await vacate("move");
  await insert("new");
  assert.equal(await stream.read(), NamespaceNotFound);
});

/** Moves the namespace away while its history's shard is down, so its last changes are queued. */
async function moveWithQueuedChanges(t: TestContext) {
  const started = await start(t, layouts[2]);
  const { db, open, insert, vacate } = started;
  const { all } = db;
  await insert("first");
  await open();
  await moveHome(db, 1, $db);
  const namespaceId = must(all.engine(0).shardParts.namespaces.findNewest($db)).id;
  await all.until(must(all.shards(0).documents.placer).place({ namespaceId, name: "b" }, 0));
  assert.equal(historyShardOf(db, $db), 1);
  all.kill(1);
  for (let batch = 0; batch < 14; batch++) {
    const documents = Array.from({ length: 1000 }, (_, at) => ({ _id: batch * 1000 + at }));
    await db.run({ insert: "b", documents, $db });
  }
  await vacate("move");
  return started;
}

test("a stream omits the queued changes and the marker of a former owner", async (t) => {
  const { db, api, open, insert } = await moveWithQueuedChanges(t);
  await db.all.until(api.create($db));
  await db.all.until(db.all.open(1), 1);
  const stream = await open();
  await insert("new");
  await db.all.time.advance(3000);
  assert.deepEqual([await stream.read(), await stream.read()], [["new"], []]);
});

test("a stream on a vacant path fails at the queued changes of a former owner", async (t) => {
  const { db, open, insert } = await moveWithQueuedChanges(t);
  await db.all.until(db.all.open(1), 1);
  const reply = await db.ask(streamCommand({}, { $db, cursor: { batchSize: 1 } }), 2);
  assert.equal(reply["code"], NamespaceNotFound);
  await db.all.time.advance(3000);
  const stream = await open();
  await insert("new");
  assert.deepEqual(await stream.read(), ["new"]);
});

test("a stream on a vacant path follows a namespace that is moved there", async (t) => {
  const { db, api, open, insert } = await start(t, layouts[2]);
  await insert("before", "staging");
  const stream = await open();
  await db.all.until(api.move("staging", $db));
  await insert("after");
  assert.deepEqual(await stream.read(), ["after"]);
});
