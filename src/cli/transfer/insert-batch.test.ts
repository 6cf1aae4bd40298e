import assert from "node:assert/strict";
import { test } from "node:test";
import { BSON, MongoServerError } from "mongodb";
import type { Db, Document } from "mongodb";
import { runAndSummarize } from "../../../test/support/transfer-runs.ts";
import { prepareInsertBatch } from "./insert-batch.ts";
import type { MongoCollection } from "./mongo-collections.ts";

test("prepareInsertBatch() copies valid documents without permission to bypass a validator", async () => {
  const command = async ({ bypassDocumentValidation }: Document): Promise<Document> => {
    if (bypassDocumentValidation === true) throw new MongoServerError({ code: 13 });
    const taken = { index: 0, errmsg: "E11000 duplicate key error index: _id_ dup key" };
    return { n: 1, writeErrors: [taken, { index: 2, errmsg: "Document failed validation" }] };
  };
  const options = new Map([["validator", new Map()]]);
  const about: Partial<MongoCollection> = { database: "d", name: "c", options };
  const batch = [1, 2, "x"].map((_id) => Buffer.from(BSON.serialize({ _id })));
  const { send } = prepareInsertBatch(about as MongoCollection, batch);
  const db: Pick<Db, "command"> = { command };
  const summary = await runAndSummarize(async (tally) => {
    assert.deepEqual(await send(db as Db, tally), [batch[0]]);
  });
  assert.match(summary, /^1 item written, 1 refused\nDocument "x" of d.c: Document failed valid/);
});
