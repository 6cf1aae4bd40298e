import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { BucketWriter } from "../../models/documents/bucket-writer.ts";
import { withIndex } from "../../models/documents/bucket.ts";
import type { Bucket } from "../../models/documents/bucket.ts";
import {
  indexEntryPrefix,
  removedIndexEntryPrefix,
  rowRangeOfPrefix,
} from "../../models/documents/rows.ts";
import type { UpkeepBacklog } from "../../ports/upkeep-backlog.ts";
import { WriteDraft } from "../../shard/write-draft.ts";
import { CallGate } from "../common/call-gate.ts";
import { removeFirstMatch } from "./change-first-match.ts";
import { SlicedEntryWriter } from "./sliced-entry-writer.ts";
import { deleteExpiredDocuments, findNextExpiry, isTtlIndex } from "./ttl-expiry.ts";

const COUNT = 9_000;
const pad = "x".repeat(131_072);
const numbers = (from: number) => Array.from({ length: COUNT }, (_, at) => from + at);

async function fixture(t: TestContext) {
  const clock = new TickingClock(undefined, 0.25);
  const database = await documentsDatabase(clock);
  const { engine, documents, session } = database;
  t.after(() => engine.close());
  const bucket = engine.bucket("b", new CallGate(clock));
  await bucket.createIndex({ a: 1 }, { unique: true });
  await bucket.insertOne({ _id: 1, a: [-1], pad });
  const { shard, buckets } = documents.shardParts.parts;
  const [index = assert.fail()] = buckets.get(shard.tip, session.context, "b").indexes;
  const { start, end } = rowRangeOfPrefix(indexEntryPrefix(index.id));
  const entries = (view = shard.tip) => [...view.range(start, end)].length;
  const set = async (a: unknown, { context } = engine.openSession(), pausesIfLarge = true) => {
    const change = { filter: documentOf({ _id: 1 }), update: documentOf({ $set: { a } }) };
    return documents.update(context, { bucket: "b", ...change, isMulti: false, pausesIfLarge });
  };
  const definition = () => buckets.get(shard.tip, session.context, "b");
  const redefine = (change: (old: Bucket) => Bucket) =>
    shard.execute((tx) => buckets.catalog.save(tx, change(definition())));
  const insertMany = async (arrays: readonly number[][], { context } = session) => {
    const given = arrays.map((a) => encodeObject(a.length < COUNT ? { a } : { a, pad }));
    return documents.insert(context, {
      bucket: "b",
      documents: given,
      isOrdered: false,
      pausesIfLarge: true,
    });
  };
  return { ...database, shard, bucket, index, entries, set, definition, redefine, insertMany };
}

function countDrafts(t: TestContext): () => number {
  const { mock } = t.mock.method(WriteDraft.prototype, "applyTo");
  return () => mock.calls.filter(({ result }) => result).length;
}

function afterFirstDraft(t: TestContext, interfere: () => unknown): void {
  const { buildDraft } = SlicedEntryWriter.prototype;
  async function build(this: SlicedEntryWriter, ...args: Parameters<typeof buildDraft>) {
    await buildDraft.apply(this, args);
    await interfere();
  }
  t.mock.method(SlicedEntryWriter.prototype, "buildDraft", build, { times: 1 });
}

test("an insert, update or delete applies many index entries as a draft", async (t) => {
  const { bucket, entries, set } = await fixture(t);
  const { mock } = t.mock.method(WriteDraft.prototype, "applyTo");
  await bucket.insertOne({ _id: 2, a: numbers(0), pad });
  await set(numbers(COUNT));
  assert.equal(entries(), 2 * COUNT);
  await bucket.deleteOne({ _id: 2 });
  assert.equal(mock.calls.filter(({ result }) => result).length, 3);
  assert.deepEqual([entries(), await bucket.count({ a: COUNT })], [COUNT, 1]);
});

test("a draft is refused if a unique key was taken before or after its check", async (t) => {
  const { entries, set, insert } = await fixture(t);
  afterFirstDraft(t, () => insert({ a: 7 }));
  await assert.rejects(set(numbers(0)), hasMongoCode(11_000));
  await assert.rejects(set(numbers(0)), hasMongoCode(11_000));
  assert.equal(entries(), 2);
});

test("a draft is not used if its document has changed", async (t) => {
  const { entries, set } = await fixture(t);
  afterFirstDraft(t, () => set([-1, -2], undefined, false));
  await set(numbers(0));
  assert.equal(entries(), COUNT);
});

test("a transaction sees all entries of a paused write, and none of a refused one", async (t) => {
  const { engine, entries, set, insert } = await fixture(t);
  await insert({ a: 7 });
  const own = engine.openSession();
  await own.begin();
  const transaction = own.transaction ?? assert.fail();
  await assert.rejects(set(numbers(0), own), hasMongoCode(11_000));
  assert.equal(entries(transaction), 2);
  const { writeAfter } = SlicedEntryWriter.prototype;
  let seen: unknown;
  function look(this: SlicedEntryWriter, ...args: Parameters<typeof writeAfter>) {
    const result = writeAfter.apply(this, args);
    seen = [transaction.completePausedWrite !== undefined, entries(transaction)];
    return result;
  }
  t.mock.method(SlicedEntryWriter.prototype, "writeAfter", look);
  await set(numbers(8), own);
  await own.commit(transaction);
  assert.deepEqual([seen, entries()], [[true, COUNT + 1], COUNT + 1]);
});

test("a transaction conflicts if one of its many unique keys is taken before the commit", async (t) => {
  const { engine, entries, set, insert } = await fixture(t);
  const own = engine.openSession();
  await own.begin();
  const transaction = own.transaction ?? assert.fail();
  transaction.snapshotReads = true;
  await set(numbers(0), own);
  await insert({ a: 7 });
  await assert.rejects(own.commit(transaction), { code: "CONFLICT" });
  assert.equal(entries(), 2);
});

test("a transaction does not conflict with a key between its unique keys", async (t) => {
  const { engine, entries, set, insert } = await fixture(t);
  const own = engine.openSession();
  await own.begin();
  await set(numbers(0), own);
  await insert({ a: 7.5 });
  await own.commit(own.transaction ?? assert.fail());
  assert.equal(entries(), COUNT + 1);
});

test("an insert of several documents drafts each large one, and reports its duplicates", async (t) => {
  const { entries, insertMany, insert } = await fixture(t);
  const drafts = countDrafts(t);
  afterFirstDraft(t, () => insert({ a: 0 }));
  const { inserted, failed } = await insertMany([[-2], numbers(0), numbers(1), [5], [-3]]);
  assert.deepEqual([inserted, failed.map(({ index }) => index), entries()], [3, [1, 3], COUNT + 4]);
  assert.ok(drafts() >= 2);
});

test("an atomic insert of several documents writes all entries in steps, or none", async (t) => {
  const { bucket, entries } = await fixture(t);
  const { mock } = t.mock.method(SlicedEntryWriter.prototype, "writeInSteps");
  const insert = (a: number) => bucket.insertMany([{ a: -2 }, { a: numbers(0), pad }, { a }]);
  await assert.rejects(insert(COUNT - 1), hasMongoCode(11_000));
  assert.equal(entries(), 1);
  await insert(COUNT);
  assert.deepEqual([mock.callCount(), entries()], [2, COUNT + 3]);
});

test("a statement that fails at its second document undoes the first, and keeps the transaction", async (t) => {
  const { engine, documents, entries, insert, insertMany } = await fixture(t);
  await insert({ _id: 2, a: [-2] });
  const { mock } = t.mock.method(SlicedEntryWriter.prototype, "writeAfter");
  const own = engine.openSession();
  await own.begin();
  const transaction = own.transaction ?? assert.fail();
  const all = { bucket: "b", filter: new Map(), isMulti: true, pausesIfLarge: true };
  const update = documentOf({ $set: { a: numbers(0) } });
  await assert.rejects(
    async () => documents.update(own.context, { ...all, update }),
    hasMongoCode(11_000),
  );
  assert.deepEqual([mock.callCount() > 0, entries(transaction)], [true, 2]);
  mock.resetCalls();
  assert.equal((await insertMany([numbers(0), [5], [-3]], own)).inserted, 2);
  await documents.delete(own.context, all);
  await own.commit(transaction);
  assert.deepEqual([mock.callCount(), entries()], [2, 0]);
});

test("a batch of small documents ends after many entries", async (t) => {
  const { engine, bucket, documents, entries, insertMany } = await fixture(t);
  const { mock } = t.mock.method(BucketWriter.prototype, "finish");
  await insertMany([0, 1, 2].map((at) => numbers(at * COUNT).slice(0, 2_500)));
  assert.deepEqual([mock.callCount(), entries()], [2, 7_501]);
  const own = engine.openSession();
  await own.begin();
  await documents.delete(own.context, {
    bucket: "b",
    filter: new Map(),
    isMulti: true,
    pausesIfLarge: true,
  });
  await own.commit(own.transaction ?? assert.fail());
  assert.deepEqual([mock.callCount(), entries(), await bucket.count()], [5, 0, 0]);
});

test("a batch ends earlier if its unique keys must be looked up one by one", async (t) => {
  const { entries, set, insertMany } = await fixture(t);
  await set(numbers(0));
  const { mock } = t.mock.method(BucketWriter.prototype, "finish");
  const scattered = numbers(0).filter((n) => n % 10 === 0);
  await insertMany([0.1, 0.2, 0.3, 0.4].map((offset) => scattered.map((n) => n + offset)));
  assert.deepEqual([mock.callCount(), entries()], [2, COUNT + 4 * scattered.length]);
});

test("a capped bucket applies a draft, and evicts", async (t) => {
  const { bucket, entries, redefine } = await fixture(t);
  const others = documentOf({ capped: true, max: 1 });
  await redefine((old) => ({ ...old, settings: { ...old.settings, others } }));
  const drafts = countDrafts(t);
  await bucket.insertOne({ a: numbers(0), pad });
  assert.deepEqual([drafts(), entries(), await bucket.count()], [1, COUNT, 1]);
});

test("a draft records the entries that it removes from an unfinished index", async (t) => {
  const { shard, index, entries, set, redefine } = await fixture(t);
  await redefine((old) => withIndex(old, { ...index, state: "building" }));
  const drafts = countDrafts(t);
  await set(numbers(0));
  const { start, end } = rowRangeOfPrefix(removedIndexEntryPrefix(index.id));
  assert.deepEqual([drafts(), entries(), [...shard.tip.range(start, end)].length], [1, COUNT, 1]);
});

test("$merge and $out apply drafts, and notice a unique key that is taken meanwhile", async (t) => {
  const { bucket, entries, aggregate, insert } = await fixture(t);
  const fill = (from: number) => [
    { $match: { _id: 1 } },
    { $set: { a: { $range: [from, from + COUNT] } } },
  ];
  afterFirstDraft(t, () => insert({ _id: 0, a: 7 }));
  await assert.rejects(aggregate(...fill(0), { $merge: "b" }), hasMongoCode(11_000));
  const drafts = countDrafts(t);
  await aggregate(...fill(8), { $merge: "b" });
  assert.deepEqual([drafts(), entries()], [1, COUNT + 1]);
  await aggregate({ $out: "b" });
  assert.deepEqual([drafts(), await bucket.count({ a: { $in: [7, COUNT] } })], [2, 2]);
});

test("$merge leaves no entries in an index that is dropped meanwhile", async (t) => {
  const { bucket, index, entries, aggregate } = await fixture(t);
  afterFirstDraft(t, () => bucket.dropIndex(index.name));
  await aggregate({ $set: { a: { $range: [0, COUNT] } } }, { $merge: "b" });
  assert.deepEqual([entries(), await bucket.count({ a: 7 })], [0, 1]);
});

test("expiry applies a draft", async (t) => {
  const { shard, bucket, documents, entries, definition } = await fixture(t);
  await bucket.createIndex({ at: 1 }, { expireAfterSeconds: 1 });
  await bucket.insertOne({ a: numbers(0), pad, at: new Date(0) });
  const drafts = countDrafts(t);
  const index = definition().indexes.find(isTtlIndex) ?? assert.fail();
  const { row } = findNextExpiry(shard, index).next().value || assert.fail();
  const batch = { bucket: definition(), index, first: row };
  const steps = deleteExpiredDocuments(documents.shardParts.parts, batch, {
    isBehind: false,
  } as UpkeepBacklog);
  for await (const count of steps) assert.equal(count, 0);
  assert.deepEqual([drafts(), entries()], [1, 1]);
});

test("a draft is kept if only other fields of its document have changed", async (t) => {
  const { shard, session, bucket, entries, set, update, insert } = await fixture(t);
  const { mock } = t.mock.method(shard.drafts, "build");
  const drafts = countDrafts(t);
  const count = () => update({ _id: 1 }, { $inc: { n: 1 } });
  afterFirstDraft(t, count);
  await set(numbers(0), session);
  await session.settled();
  assert.deepEqual(
    [mock.callCount(), drafts(), entries(), await bucket.count({ a: 7, n: 1 })],
    [1, 1, COUNT, 1],
  );
  afterFirstDraft(t, () => Promise.all([count(), insert({ a: COUNT })]));
  await assert.rejects(set(numbers(COUNT)), hasMongoCode(11_000));
});

test("removeFirstMatch() deletes many entries in slices, and gives a document to one caller", async (t) => {
  const { engine, bucket, documents, entries } = await fixture(t);
  await bucket.insertOne({ a: numbers(0), pad: pad.repeat(4) });
  const { mock } = t.mock.method(SlicedEntryWriter.prototype, "writeAfter");
  const request = { bucket: "b", filter: documentOf({ a: 7 }) };
  const remove = async () =>
    removeFirstMatch(documents, engine.openSession().context, { request, mayPause: true });
  const [first, second] = await Promise.all([remove(), remove()]);
  assert.deepEqual([first.matched + second.matched, mock.callCount() > 0, entries()], [1, true, 1]);
});
