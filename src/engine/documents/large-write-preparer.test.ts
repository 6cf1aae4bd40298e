import { countCpuWork } from "../../base/work-meter.ts";
import { WORK_UNITS_PER_SLICE } from "../../mql/pauses.ts";
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { MeteredClock } from "../../../test/support/metered-clock.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { IndexKeyExtractor } from "../../models/documents/index-keys.ts";
import { PatchedDocument } from "../../mql/update/patched-document.ts";
import { UpdateTreeBuilder } from "../../mql/update/update-tree.ts";
import { nextSlice } from "../../ports/scheduler.ts";
import { UpkeepBacklog } from "../../ports/upkeep-backlog.ts";
import { CallGate } from "../common/call-gate.ts";
import { deleteExpiredDocuments, isTtlIndex, findNextExpiry } from "./ttl-expiry.ts";

const LENGTH = 18_000;
const zeros = Array.from({ length: LENGTH }, () => 0);
const addToAll = { $inc: { "a.$[]": 1 } };
const count = { $inc: { n: 1 } };

type Plain = Readonly<Record<string, unknown>>;

async function fixture(t: TestContext, tickMs = 0.25) {
  const clock = new TickingClock(undefined, tickMs);
  const database = await documentsDatabase(clock);
  const { engine, documents, session } = database;
  t.after(() => engine.close());
  await database.insert({ _id: 1, a: zeros, n: 0 });
  await session.settled();
  const bucket = engine.bucket("b", new CallGate(clock));
  const write = (update: Plain, more: Plain = {}, { context } = engine.openSession()) => {
    const request = { filter: documentOf({ _id: 1 }), update: documentOf(update), isMulti: false };
    return documents.update(context, { bucket: "b", ...request, pausesIfLarge: true, ...more });
  };
  const state = () => {
    session.context.seeNewest();
    return database.aggregate(
      { $project: { _id: 0, n: 1, a: { $avg: "$a" } } },
      { $set: { a: { $toString: "$a" } } },
    );
  };
  return { ...database, clock, bucket, write, state };
}

function paused<T>(result: T | Promise<T>): Promise<T> {
  assert.ok(result instanceof Promise, "It did not pause");
  return result;
}

test("concurrent writes of a large document take turns, and each is computed once", async (t) => {
  const { write, state } = await fixture(t);
  assert.ok(!(write(count) instanceof Promise));
  const encoded = t.mock.method(PatchedDocument.prototype, "encode").mock;
  const updates = [addToAll, count, { $mul: { "a.$[]": 5 } }, addToAll];
  await Promise.all(updates.map((update) => paused(write(update))));
  assert.equal(encoded.callCount(), updates.length);
  assert.deepEqual(await state(), [{ n: 2, a: "6" }]);
});

test("writers that do not wait neither starve a large write nor lose their changes", async (t) => {
  const { write, state, clock } = await fixture(t);
  const ended = t.mock.fn();
  const large = paused(write(addToAll)).finally(ended);
  let n = 0;
  for (; ended.mock.callCount() === 0 && n < 500; n++) {
    await write(count, { pausesIfLarge: false });
    await nextSlice(clock);
  }
  await large;
  assert.ok(n > 1 && n < 500);
  assert.deepEqual(await state(), [{ n, a: "1" }]);
});

test("a large write that fails or no longer matches changes nothing, and ends its turn", async (t) => {
  const { write, state } = await fixture(t);
  const failing = { ...addToAll, $push: { n: 1 } };
  await Promise.all([
    assert.rejects(paused(write(addToAll, { maxTimeMs: 1 })), hasMongoCode(50)),
    assert.rejects(paused(write(failing)), hasMongoCode(2)),
    paused(write(count)),
    paused(write(failing, { filter: documentOf({ n: 0 }) })),
  ]);
  assert.deepEqual(await state(), [{ n: 1, a: "0" }]);
});

test("a transaction locks a large document before it pauses", async (t) => {
  const { engine, documents, write, state } = await fixture(t);
  const own = engine.openSession();
  await own.begin();
  documents.useSnapshotIsolation(own.context);
  const large = paused(write(addToAll, {}, own));
  const other = paused(write(count));
  await large;
  assert.deepEqual(await state(), [{ n: 0, a: "0" }]);
  await own.commit(own.transaction ?? assert.fail());
  await other;
  assert.deepEqual(await state(), [{ n: 1, a: "1" }]);
});

test("the library's later calls wait for a large write, and a watch describes it", async (t) => {
  const { bucket, documents } = await fixture(t);
  const queued = t.mock.method(documents.shardParts.parts.buckets.locks.turns, "join").mock;
  const changes = bucket.watch();
  await changes.opened;
  const [, found] = await Promise.all([
    bucket.updateOne({ _id: 1 }, addToAll),
    bucket.count({ a: 1 }),
  ]);
  assert.deepEqual([found, queued.callCount()], [1, 1]);
  assert.deepEqual((await changes.next()).value?.updated, { a: zeros.map(() => 1) });
});

test("an update of large and small documents changes each once", async (t) => {
  const { insert, write, state, session } = await fixture(t);
  await insert({ _id: 0, a: [1] }, { _id: 2, a: zeros, pad: "x".repeat(1e6) }, { _id: 3, a: [2] });
  await session.settled();
  assert.equal((await write(addToAll, { filter: new Map(), isMulti: true })).modified, 4);
  assert.deepEqual(await state(), [{ a: "2" }, { n: 0, a: "1" }, { a: "1" }, { a: "3" }]);
});

test("index keys are made once in advance, and uniqueness is checked at the write", async (t) => {
  const { bucket, documents, session, insert, write } = await fixture(t);
  await bucket.createIndex({ a: 1 }, { unique: true });
  const made = t.mock.method(IndexKeyExtractor.prototype, "keysOrSteps").mock;
  const request = { bucket: "b", pausesIfLarge: true };
  const sevens = encodeObject({ a: zeros.map(() => 7) });
  await paused(documents.insert(session.context, { ...request, documents: [sevens] }));
  await write(count);
  await paused(write(addToAll));
  await paused(
    documents.delete(session.context, { ...request, filter: documentOf({ a: 7 }), isMulti: false }),
  );
  assert.equal(made.callCount(), 4);
  const refused = paused(write({ $push: { a: 9 } }));
  assert.equal((await insert({ a: 0 }, { a: 7 }, { a: 9 }, { a: 1 })).inserted, 3);
  await assert.rejects(refused, hasMongoCode(11_000));
});

test("a text index that is created during a pause gets the new terms", async (t) => {
  const { bucket, documents, session, write } = await fixture(t);
  const large = paused(write({ ...addToAll, $set: { text: `${"word ".repeat(40_000)}last` } }));
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ text: "text" }) }]);
  await large;
  await bucket.updateOne({ _id: 1 }, count);
  assert.equal(await bucket.count({ $text: { $search: "last" } }), 1);
  await paused(write({ $set: { text: "fresh" } }));
  await bucket.updateOne({ _id: 1 }, count);
  assert.equal(await bucket.count({ $text: { $search: "fresh" } }), 1);
});

test("a write by _id keeps its place even if reading the document takes a whole slice", async (t) => {
  const { write } = await fixture(t, 10);
  countCpuWork(WORK_UNITS_PER_SLICE);
  const result = write(count);
  assert.equal((await result).modified, 1);
  assert.ok(!(result instanceof Promise));
});

/** Returns a function that counts the large documents whose keys were computed in one step. */
function watchUnpausedKeys(t: TestContext): () => number {
  const { mock } = t.mock.method(IndexKeyExtractor.prototype, "keysOf");
  return () => mock.calls.filter((call) => call.arguments[0].length > LENGTH).length;
}

/** Runs `write` in the first pause after the keys of a document have been asked for. */
async function duringKeys(t: TestContext, clock: TickingClock, write: () => unknown) {
  const { mock } = t.mock.method(IndexKeyExtractor.prototype, "keysOrSteps");
  for (let slices = 0; mock.callCount() === 0; slices++) {
    assert.ok(slices < 10_000, "No keys were computed");
    await nextSlice(clock);
  }
  await write();
}

test("index builds, $out and $merge compute the keys of a large document in steps", async (t) => {
  const { bucket, aggregate } = await fixture(t);
  await bucket.updateOne({ _id: 1 }, { $set: { pad: "x".repeat(500_000) } });
  const unpaused = watchUnpausedKeys(t);
  await bucket.createIndex({ a: 1 });
  assert.equal(await bucket.count({ a: 0 }), 1);
  const append = (n: number) => ({ $set: { a: { $concatArrays: ["$a", [n]] } } });
  await aggregate(append(1), { $out: "b" });
  await aggregate(append(2), { $merge: "b" });
  await aggregate({ $set: { _id: 2 } }, { $merge: "b" });
  assert.equal(unpaused(), 0);
  for (const a of [0, 1, 2]) assert.equal(await bucket.count({ a }), 2);
});

test("an index build adds no entry that was removed while it computed the keys", async (t) => {
  const { bucket, clock, write, insert } = await fixture(t, 5);
  await bucket.updateOne({ _id: 1 }, { $set: { pad: "x".repeat(500_000) } });
  await Promise.all([
    duringKeys(t, clock, () => write({ $set: { a: 5 } }, { pausesIfLarge: false })),
    bucket.createIndex({ a: 1 }, { unique: true }),
  ]);
  assert.equal((await insert({ a: 0 }, { a: 5 })).inserted, 1);
});

test("$merge keeps a change that was made while it computed the keys", async (t) => {
  const { bucket, clock, write, aggregate, state } = await fixture(t);
  await bucket.createIndex({ a: 1 });
  await Promise.all([
    duringKeys(t, clock, () => write(count)),
    aggregate({ $project: { a: [4] } }, { $merge: "b" }),
  ]);
  assert.deepEqual(await state(), [{ n: 1, a: "4" }]);
});

test("expiry computes keys in steps, and keeps a document that was renewed meanwhile", async (t) => {
  for (const isRenewed of [false, true]) {
    const { bucket, clock, documents, session, write } = await fixture(t);
    await bucket.createIndex({ a: 1 });
    await bucket.createIndex({ at: 1 }, { expireAfterSeconds: 1 });
    await bucket.updateOne({ _id: 1 }, { $set: { at: new Date(0) } });
    const deps = documents.shardParts.parts;
    const found = deps.buckets.get(deps.shard.tip, session.context, "b");
    const index = found.indexes.find(isTtlIndex) ?? assert.fail();
    const next = findNextExpiry(deps.shard, index).next().value || assert.fail();
    const batch = { bucket: found, index, first: next.row };
    const steps = deleteExpiredDocuments(deps, batch, new UpkeepBacklog(clock, "expiry"));
    assert.equal((await steps.next()).done, false);
    if (isRenewed) await write({ $unset: { at: 1 } }, { pausesIfLarge: false });
    const unpaused = watchUnpausedKeys(t);
    for await (const _ of steps) await nextSlice(clock);
    assert.deepEqual([unpaused(), await bucket.count({ a: 0 })], [0, isRenewed ? 1 : 0]);
    t.mock.reset();
  }
});

test("pipelines, insertMany() and statements on several documents prepare their keys", async (t) => {
  const { bucket, engine, write } = await fixture(t);
  await bucket.createIndex({ a: 1 });
  const unpaused = watchUnpausedKeys(t);
  await bucket.insertMany([2, 3].map((_id) => ({ _id, a: zeros, pad: "x".repeat(500_000) })));
  await bucket.updateOne({ _id: 1 }, [{ $set: { a: [0] } }]);
  await bucket.updateMany({}, [{ $set: { a: { $concatArrays: ["$a", [5]] } } }]);
  const own = engine.openSession();
  await own.begin();
  await write(addToAll, { filter: new Map(), isMulti: true }, own);
  await own.commit(own.transaction ?? assert.fail());
  assert.equal(unpaused(), 0);
  assert.deepEqual(await Promise.all([0, 1, 5, 6].map((a) => bucket.count({ a }))), [0, 3, 0, 3]);
});

test("a pipeline keeps a change that was made while it computed the keys", async (t) => {
  const { bucket, clock, write, state } = await fixture(t);
  await bucket.createIndex({ a: 1 });
  await Promise.all([
    duringKeys(t, clock, () => write(count, { pausesIfLarge: false })),
    bucket.updateOne({ _id: 1 }, [{ $set: { a: [{ $add: ["$n", 4] }] } }]),
  ]);
  assert.deepEqual(await state(), [{ n: 1, a: "5" }]);
});

test("an update with many paths or values is compiled once, with pauses", async (t) => {
  const { bucket, write } = await fixture(t);
  const $each = Array.from({ length: 5_000 }, (_, at) => (at * 7) % 5_000);
  const $set = Object.fromEntries($each.map((n) => [`m.f${n}`, n]));
  const added = t.mock.method(UpdateTreeBuilder.prototype, "add").mock;
  const written = write({ $push: { p: { $each } }, $addToSet: { s: { $each } } });
  assert.equal(added.callCount(), 0);
  await written;
  assert.equal(added.callCount(), 2);
  added.restore();
  await assert.rejects(paused(write({ $set, $inc: { m: 1 } })), hasMongoCode(40));
  const [, found] = await Promise.all([bucket.updateOne({ _id: 1 }, { $set }), bucket.findOne()]);
  assert.deepEqual([found?.["p"], found?.["s"]], [$each, $each]);
  assert.deepEqual(Object.keys(found?.["m"] ?? {}), $each.map((n) => `f${n}`).toSorted());
});

test("many values are appended to an array with pauses", async (t) => {
  const { bucket, clock, write } = await fixture(t, 5);
  const appended = t.mock.method(PatchedDocument.prototype, "append").mock;
  const $each = Array.from({ length: 12_000 }, (_, at) => at);
  const written = write({ $push: { a: { $each } } });
  for (let slices = 0; appended.callCount() === 0 && slices < 10_000; slices++)
    await nextSlice(clock);
  assert.ok(appended.callCount() < $each.length);
  await written;
  const found = await bucket.findOneAndUpdate({ _id: 1 }, count);
  assert.deepEqual(found?.["a"], [...zeros, ...$each]);
});

test("an upsert that creates its bucket compiles many values once", async (t) => {
  const { write, find, session } = await fixture(t);
  const $each = Array.from({ length: 5_000 }, (_, at) => at);
  const added = t.mock.method(UpdateTreeBuilder.prototype, "add").mock;
  await write({ $push: { p: { $each } } }, { bucket: "new", isUpsert: true }, session);
  await session.settled();
  assert.equal(added.calls.filter((it) => it.arguments[0] === "p").length, 1);
  assert.equal((await find({ p: { $size: 5_000 } }, "new")).length, 1);
});

test("an update encodes a large value in steps", async (t) => {
  const clock = new MeteredClock();
  const { engine, documents, session, insert, aggregate } = await documentsDatabase(clock);
  t.after(() => engine.close());
  await insert({ _id: 1 });
  const update = documentOf({ $set: { a: Array.from({ length: 400_000 }, () => true) } });
  const request = { bucket: "b", filter: documentOf({}), update, isMulti: false };
  clock.reset();
  await documents.update(session.context, { ...request, pausesIfLarge: true });
  assert.ok(clock.longestStep < 400_000, `${clock.longestStep} units`);
  assert.deepEqual(await aggregate({ $set: { a: { $size: "$a" } } }), [{ _id: 1, a: 400_000 }]);
});
