import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { sessionOn } from "../../../test/support/coordinated-library.ts";
import {
  BucketShards,
  cursorBatchOf,
  retryableWriteFields,
  updateCommand,
} from "../../../test/support/sharded-buckets.ts";
import { must } from "../../base/assert.ts";
import { RowLockTable } from "../locks/row-locks.ts";
import { CHECKED_BUCKETS_MAX } from "./namespace-transactions.ts";

const isolations = ["serializable", "snapshot"] as const;
const other = { $db: "other" };
const read = { find: "b", filter: { _id: 1 } };
const increment = updateCommand({ _id: 1 }, { $inc: { n: 1 } });
const inside = { ...retryableWriteFields(1, 1), autocommit: false };
const first = { ...inside, startTransaction: true };
const commit = { commitTransaction: 1, ...inside, $db: "admin" };

/** The bucket "b" of "global" is on shard 1, and that of "other" is on shard 2. */
async function start(t: TestContext, isolation: (typeof isolations)[number] = "serializable") {
  const db = await BucketShards.start(t, { isolation });
  const insert = { insert: "b", documents: [1, 2].map((_id) => ({ _id, n: 0 })) };
  await db.run(insert);
  await db.move("b", 1);
  await db.run({ ...insert, ...other });
  const namespaceId = db.all.engine(0).openSession().findNamespace("other").id;
  await db.all.until(must(db.all.shards(0).documents.placer).place({ namespaceId, name: "b" }, 2));
  return db;
}

test("a transaction uses only the shard of its database, through whichever processes", async (t) => {
  const db = await start(t);
  const begins = [0, 2].map((at) => t.mock.method(db.all.engine(at).shardParts.shard, "begin"));
  const $lookup = { from: "b", localField: "n", foreignField: "_id", as: "same" };
  await db.run({ ...increment, ...first }, 0);
  const found = await db.run({ aggregate: "b", pipeline: [{ $lookup }], cursor: {}, ...inside }, 1);
  assert.deepEqual(cursorBatchOf(found)[0]?.["same"], [{ _id: 1, n: 1 }]);
  assert.deepEqual(await db.recordsOf(() => db.send(commit, 2)), [0, 1, 0]);
  assert.deepEqual(
    begins.map(({ mock }) => mock.callCount()),
    [0, 0],
  );
});

test("beside a prepared transaction, a new one reads a limited number of definitions", async (t) => {
  const db = await start(t);
  const { catalog } = db.all.engine(1).documents.shardParts.parts.buckets;
  const bucket = must(catalog.find(db.all.engine(1).shardParts.shard.tip, 0, "b"));
  t.mock.getter(RowLockTable.prototype, "isEmpty", () => false);
  let count = 0;
  t.mock.method(catalog, "list", function* () {
    while (++count < 2 * CHECKED_BUCKETS_MAX) yield bucket;
  });
  await db.run({ ...increment, ...first });
  await db.run(commit);
  assert.equal(count, CHECKED_BUCKETS_MAX + 1);
  assert.deepEqual(cursorBatchOf(await db.run(read)), [{ _id: 1, n: 1 }]);
});

test("any process finds the outcome of a commit after its coordinator has restarted", async (t) => {
  const db = await start(t);
  await db.run({ ...increment, ...first });
  await db.run(commit);
  const lost = retryableWriteFields(2, 1);
  await db.run({ ...increment, ...first, ...lost });
  await db.all.restart(1);
  for (const process of [0, 1, 2]) {
    await db.run(commit, process);
    assert.equal((await db.ask({ ...commit, ...lost }, process))["codeName"], "NoSuchTransaction");
  }
});

test("serverStatus counts, and killSessions ends, the transactions of all processes", async (t) => {
  const db = await start(t);
  await db.run({ ...increment, ...first });
  assert.deepEqual((await db.run({ serverStatus: 1 }))["transactions"], { currentOpen: 1n });
  await db.run({ killSessions: [] }, 2);
  assert.equal((await db.ask(commit))["codeName"], "NoSuchTransaction");
});

for (const isolation of isolations) {
  test(`a second database can join although unread documents have changed, ${isolation}`, async (t) => {
    const db = await start(t, isolation);
    await db.run({ find: "b", filter: { n: { $lt: 0 } }, ...first });
    await db.run({ ...increment, ...inside });
    await db.run(updateCommand({ _id: 2 }, { $inc: { n: 1 } }));
    await db.run({ insert: "b", documents: [{ _id: 3 }] });
    await db.run({ ...increment, ...other });
    await db.run({ ...increment, ...other, ...inside }, 2);
    await db.run(commit, 2);
    assert.deepEqual(await db.find("b", { ...read, ...other }), [{ _id: 1, n: 2 }]);
  });

  test(`a reader of two databases never sees half a transaction, and fails once, ${isolation}`, async (t) => {
    const db = await start(t, isolation);
    const readAroundWriter = async (session: number) => {
      const reader = db.transaction(session);
      const before = await reader.ask({ find: "b" });
      const writer = db.transaction(session + 1);
      await writer.ask({ ...increment, ...other });
      await writer.ask(increment);
      await writer.commit();
      return { reader, before, after: await reader.ask({ find: "b", ...other }) };
    };
    const failed = await readAroundWriter(1);
    assert.deepEqual(failed.after["errorLabels"], ["TransientTransactionError"]);
    const { reader, before, after } = await readAroundWriter(3);
    assert.deepEqual(cursorBatchOf(after), cursorBatchOf(before));
    await reader.commit();
  });

  test(`a transaction on its home creates collections and indexes, ${isolation}`, async (t) => {
    const db = await start(t, isolation);
    const indexes = [{ key: { k: 1 }, name: "k", unique: true }];
    await db.run({ ...increment, ...first });
    await db.run({ create: "c", ...inside });
    await db.run({ createIndexes: "c", indexes, ...inside }, 1);
    for (const insert of ["c", "d"]) await db.run({ insert, documents: [{ _id: 1 }], ...inside });
    assert.equal((await db.ask({ listIndexes: "c" }))["codeName"], "NamespaceNotFound");
    await db.run(commit);
    assert.equal(cursorBatchOf(await db.run({ listIndexes: "c" })).length, 2);
    assert.deepEqual(await db.find("d"), [{ _id: 1 }]);
  });
}

for (const count of [1, 3]) {
  for (const isolation of ["serializable", "snapshot"] as const) {
    test(`${isolation} transactions on ${count} shards create collections and indexes concurrently`, async (t) => {
      const db = await BucketShards.start(t, { count, isolation });
      const creators = ["one", "one", "two"].map(($db, at) => {
        return { $db, name: `c${at}`, tx: db.transaction(at + 1) };
      });
      for (const { $db, name, tx } of creators) {
        await tx.ask({ createIndexes: name, indexes: [{ key: { name: 1 }, name: "i" }], $db });
        await tx.ask({ insert: name, documents: [{ _id: 1, name }], $db });
      }
      await db.run({ create: "outside" });
      for (const { tx } of creators.toReversed()) await tx.commit();
      await db.all.restart(0);
      for (const name of ["d", "e", "f"]) await db.run({ insert: name, documents: [{ _id: 1 }] });
      for (const { $db, name } of creators)
        assert.deepEqual(await db.find(name, { $db, hint: "i" }), [{ _id: 1, name }]);
    });
  }
}

test("retries that create different buckets do not wait for each other", async (t) => {
  const db = await BucketShards.start(t, { balancer: "off" });
  const { all } = db;
  const creators = ["c", "d"].map((name) => ({ name, ...sessionOn(all, 0) }));
  for (const { name, session, tx } of creators) {
    await all.until(session.begin());
    await all.until(tx.bucket(name).insert({}));
    await db.run({ create: name });
    await assert.rejects(all.until(session.commit()), { code: "CONFLICT" });
  }
  for (const { session } of creators) assert.equal(await all.isPending(session.begin()), false);
});
