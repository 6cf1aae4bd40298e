import assert from "node:assert/strict";
import { test } from "node:test";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import { drainCursor, bson, documentOf, toPlain } from "../../../test/support/documents-fixture.ts";
import { readDocument } from "../../bson/read.ts";
import type { BsonArray } from "../../bson/types.ts";

const sumTo = (count: unknown) => {
  const input = { $range: [0, count] };
  return { $reduce: { input, initialValue: 0, in: { $add: ["$$value", 1] } } };
};

test("a long `let`, upsert or projection pauses, and the write is done once", async (t) => {
  const { engine, documents, session, find } = await documentsDatabase();
  t.after(() => engine.close());
  const n = sumTo({ $add: [{ $ifNull: ["$n", 0] }, "$$step"] });
  const modified = documents.findAndModify(session.context, {
    bucket: "b",
    filter: documentOf({ _id: 1 }),
    let: documentOf({ step: sumTo(50_000) }),
    update: bson([{ $set: { n } }]) as BsonArray,
    projection: documentOf({ twice: sumTo({ $multiply: ["$n", 2] }) }),
    isUpsert: true,
    returnsNew: true,
  });
  assert.ok(modified instanceof Promise);
  const { document } = await modified;
  assert.deepEqual(toPlain(readDocument(document ?? assert.fail())), { _id: 1, twice: 100_000 });
  assert.deepEqual(await find(), [{ _id: 1, n: 50_000 }]);
  const filter = documentOf({ $expr: { $eq: ["$n", "$$n"] } });
  const variables = documentOf({ n: sumTo(50_000) });
  const cursor = documents.find(session.context, { bucket: "b", filter, let: variables });
  assert.ok(cursor instanceof Promise);
  assert.equal((await drainCursor(await cursor)).length, 1);
});

test("maxTimeMs ends a `let` that would never end", async (t) => {
  const { engine, documents, session } = await documentsDatabase();
  t.after(() => engine.close());
  const endless = { $map: { input: { $range: [0, 1_000_000] }, in: sumTo("$$this") } };
  const request = { bucket: "b", pipeline: [], let: documentOf({ endless }), maxTimeMs: 20 };
  await assert.rejects(async () => documents.aggregate(session.context, request), hasMongoCode(50));
});
