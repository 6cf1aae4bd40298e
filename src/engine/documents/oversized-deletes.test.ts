/** Deleting a document whose index entries together exceed the size limit of an operation. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase } from "../../../test/support/documents-database.ts";
import { limitOperations } from "../../../test/support/test-shard.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { indexEntryPrefix, rowRangeOfPrefix } from "../../models/documents/rows.ts";
import { WriteDraft } from "../../shard/write-draft.ts";
import { CallGate } from "../common/call-gate.ts";

const OPERATION_BYTES_MAX = 256 * 1024;
const COUNT = 6_000;
const FIELDS = ["b", "c", "d", "e"];

async function fixture(t: TestContext) {
  limitOperations(t, OPERATION_BYTES_MAX);
  const clock = new TickingClock(undefined, 0.25);
  const { engine, documents, session } = await documentsDatabase(clock);
  t.after(() => engine.close());
  const bucket = engine.bucket("b", new CallGate(clock));
  const a = Array.from({ length: COUNT }, (_, at) => at);
  await bucket.insertOne({ _id: 1, a, pad: "x".repeat(131_072) });
  for (const field of FIELDS) await bucket.createIndex({ a: 1, [field]: 1 });
  const { shard, buckets } = documents.shardParts.parts;
  const { indexes } = buckets.get(shard.tip, session.context, "b");
  const entries = () =>
    indexes.flatMap(({ id }) => {
      const { start, end } = rowRangeOfPrefix(indexEntryPrefix(id));
      return [...shard.tip.range(start, end)];
    }).length;
  assert.equal(entries(), FIELDS.length * COUNT);
  return { engine, bucket, entries };
}

type Fixture = Awaited<ReturnType<typeof fixture>>;

const deletes: Record<string, (fixture: Fixture) => Promise<unknown>> = {
  "deleteOne()": ({ bucket }) => bucket.deleteOne({ _id: 1 }),
  "deleteMany()": ({ bucket }) => bucket.deleteMany({}),
  "a synchronous transaction": ({ engine }) =>
    engine.transact((tx) => tx.bucket("b").deleteOne({ _id: 1 })),
  "an async transaction": ({ engine }) =>
    engine.transactAsync(async (tx) => tx.bucket("b").deleteOne({ _id: 1 })),
};

for (const [name, remove] of Object.entries(deletes)) {
  test(`${name} deletes a document with more index entries than an operation can write`, async (t) => {
    const parts = await fixture(t);
    const { mock } = t.mock.method(WriteDraft.prototype, "applyTo");
    await remove(parts);
    assert.equal(await parts.bucket.countDocuments({}), 0);
    assert.equal(parts.entries(), 0);
    // A draft is built in slices.
    if (name === "deleteOne()") assert.ok(mock.calls.some(({ result }) => result));
  });
}
