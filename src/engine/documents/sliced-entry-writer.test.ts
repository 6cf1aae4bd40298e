import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { indexEntryPrefix, rowRangeOfPrefix } from "../../models/documents/rows.ts";
import { WriteDraft } from "../../shard/write-draft.ts";
import { CallGate } from "../common/call-gate.ts";
import { SlicedEntryWriter } from "./sliced-entry-writer.ts";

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
  return { ...database, bucket, entries, set };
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
