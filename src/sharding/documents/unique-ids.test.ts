import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import {
  BucketShards,
  errorCodeOf,
  shardKeyValueFor,
  retryableWriteFields,
  updateCommand,
} from "../../../test/support/sharded-buckets.ts";
import type { PlainDocument } from "../../../test/support/sharded-buckets.ts";
import { mongoErrorCodes } from "../../mql/mql-error.ts";

const { DuplicateKey, WriteConflict } = mongoErrorCodes;
const upsert = { upsert: true };
const on = (shard: number, _id: unknown = 1): PlainDocument => ({
  _id,
  k: shardKeyValueFor(shard),
});
const insert = (...documents: PlainDocument[]): PlainDocument => ({ insert: "b", documents });

/** Begins a serializable transaction, and returns its calls. */
async function begin({ all }: BucketShards) {
  const session = all.engine(0).openSession();
  const coordinator = all.shards(0).coordinate(session);
  await all.until(coordinator.begin());
  const send = async (...documents: PlainDocument[]) => {
    const request = { bucket: "b", documents: documents.map(encodeObject), isAtomic: true };
    return all.engine(0).documents.insert(session.context, request);
  };
  return {
    send,
    insert: (...documents: PlainDocument[]) => all.until(send(...documents)),
    commit: () => all.until(coordinator.end().finally(() => coordinator.close())),
  };
}

test("of concurrent writes that insert one _id on different shards, one succeeds", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const indexes = [{ key: { k: 1, n: 1 }, name: "on", unique: true }];
  await db.run({ createIndexes: "b", indexes });
  const $merge = { into: "b", on: ["k", "n"] };
  const writes: ((document: PlainDocument) => PlainDocument)[] = [
    (document) => insert(document),
    (document) => updateCommand(document, document, upsert),
    (document) => updateCommand(document, { $set: { a: 1 } }, { ...upsert, multi: true }),
    ({ _id, ...$set }) => updateCommand({ _id, free: true }, { $set, $unset: { free: 1 } }, upsert),
    (query) => ({ findAndModify: "b", query, update: { $set: { a: 1 } }, ...upsert }),
    (each) => ({ aggregate: 1, pipeline: [{ $documents: [each] }, { $merge }], cursor: {} }),
  ];
  for (const [n, write] of writes.entries()) {
    const sent = [0, 1, 2].map((shard) => db.send(write({ ...on(shard, n), n }), shard));
    const codes = (await db.all.until(Promise.all(sent))).map(errorCodeOf);
    assert.deepEqual([n, ...codes.sort()], [n, DuplicateKey, DuplicateKey, undefined]);
  }
  assert.equal((await db.find("b")).length, writes.length);
});

test("concurrent upserts with one filter and different keys write one document", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  for (const filter of [{ _id: 1 }, { name: "a" }]) {
    const sent = [0, 1, 2].map((shard) => {
      return db.send(
        updateCommand(filter, { $set: { k: shardKeyValueFor(shard) }, $inc: { n: 1 } }, upsert),
      );
    });
    await db.all.until(Promise.all(sent));
    assert.deepEqual(
      (await db.find("b", { filter })).map(({ n }) => n),
      [3],
    );
  }
  await db.run(updateCommand({ k: -1 }, [{ $set: { _id: { $rand: {} } } }], upsert));
  assert.equal((await db.find("b")).length, 3);
});

test("an insert stores the first valid document of an _id, also when it is retried", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  await db.run({ collMod: "b", validator: { bad: { $exists: false } } });
  const unordered = { ...insert({ ...on(1), bad: 1 }, on(2), on(0), on(0, 2)), ordered: false };
  const ordered = insert(on(2, 3), on(1, 4), on(0, 3), on(1, 5));
  for (const [session, command, failed] of [
    [1, unordered, [0, 2]],
    [2, ordered, [2]],
  ] as const) {
    for (const process of [0, 1]) {
      const { n, writeErrors } = await db.ask(
        { ...command, ...retryableWriteFields(session, 1) },
        process,
      );
      assert.deepEqual(
        [n, (writeErrors as PlainDocument[]).map(({ index }) => index)],
        [2, failed],
      );
    }
  }
  assert.deepEqual(await db.find("b"), [on(2), on(0, 2), on(2, 3), on(1, 4)]);
});

test("an insert writes to the log of its own shard only", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  assert.deepEqual(await db.recordsOf(() => db.send(insert(on(1)))), [0, 1, 0]);
});

test("a transaction with snapshot isolation locks a new _id on all shards", async (t) => {
  const db = await BucketShards.start(t, { isolation: "snapshot" });
  await db.divide("b", "k");
  for (const [_id, end, code] of [
    [1, "commit", DuplicateKey],
    [2, "abort", undefined],
  ] as const) {
    const holder = db.transaction(_id);
    await holder.ask(insert(on(1, _id)));
    const rival = await db.transaction(10 + _id).ask(insert(on(2, _id)));
    assert.equal(errorCodeOf(rival), WriteConflict);
    const outside = db.send(insert(on(0, _id)));
    assert.ok(await db.all.isPending(outside));
    await holder[end]();
    assert.equal(errorCodeOf(await db.all.until(outside)), code);
  }
  assert.deepEqual(await db.find("b"), [on(1, 1), on(0, 2)]);
});

test("of serializable transactions that insert one _id, the first to commit wins", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const first = await begin(db);
  const second = await begin(db);
  await first.insert(on(1));
  await second.insert(on(2));
  await second.commit();
  await assert.rejects(first.commit(), { code: "CONFLICT" });
  const third = await begin(db);
  const [generated] = (await third.insert({ k: shardKeyValueFor(1) })).ids;
  await db.run(insert(on(2, generated)));
  await assert.rejects(third.commit(), { code: "CONFLICT" });
  assert.deepEqual(db.stored(), [0, 0, 2]);
});

test("a serializable transaction continues after a duplicate of its own _id", async (t) => {
  const db = await BucketShards.divided(t, 0, "k");
  const own = await begin(db);
  const all = await db.all.until(Promise.allSettled([0, 1, 2].map((at) => own.send(on(at)))));
  assert.deepEqual(all.map(({ status }) => status).sort(), ["fulfilled", "rejected", "rejected"]);
  await assert.rejects(own.insert(on(1, 2), on(2, 2)), /E11000/);
  await assert.rejects(own.insert(on(1, 3), on(2, 1)), /E11000/);
  await own.commit();
  assert.equal((await db.find("b")).length, 1);
});
