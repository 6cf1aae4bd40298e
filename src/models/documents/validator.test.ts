import assert from "node:assert/strict";
import { test } from "node:test";
import { BucketClient } from "../../../test/support/bucket-client.ts";
import { documentsDatabase, hasMongoCode } from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { respDatabase } from "../../../test/support/resp-database.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";

const start = Date.UTC(2030, 0, 1);
const notInFuture = { $expr: { $lte: ["$at", { $toLong: "$$NOW" }] } };
const validators = {
  alone: notInFuture,
  "beside a schema": { ...notInFuture, $jsonSchema: { required: ["at"] } },
  "in a long $or": { $or: [...Array.from({ length: 500 }, (_, n) => ({ n })), notInFuture] },
};

for (const [name, validator] of Object.entries(validators)) {
  test(`$$NOW in a validator is the time of each write, ${name}`, async (t) => {
    const clock = new SimulatedClock(start);
    const { engine, documents, session, insert, update, aggregate } =
      await documentsDatabase(clock);
    t.after(() => engine.close());
    documents.createBucket(session.context, "b", { validator: documentOf(validator) });
    const writes = [
      (at: number) => update({ _id: 1 }, { $set: { at } }),
      (at: number) => aggregate({ $match: { _id: 1 } }, { $set: { at } }, { $merge: "b" }),
      async (at: number) => engine.transact((tx) => tx.bucket("b").insert({ at })),
      (at: number) => engine.bucket("b").insert({ at }),
    ];
    assert.equal((await insert({ _id: 1, at: start })).inserted, 1);
    for (const write of writes) {
      const later = clock.now() + 1_000;
      await assert.rejects(write(later), hasMongoCode(121));
      await clock.advance(1_000);
      await write(later);
    }
  });
}

test("$$NOW in the projection of BUCKET.FINDANDMODIFY is the current time", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const client = await BucketClient.open(await database.connect());
  await client.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 });
  const projection = { _id: 0, isRecent: { $gt: [{ $year: "$$NOW" }, 2000] } };
  const reply = await client.ask(
    "BUCKET.FINDANDMODIFY",
    "b",
    {},
    { $inc: { n: 1 } },
    "PROJECTION",
    projection,
  );
  assert.match(JSON.stringify(reply), /isRecent\\?":true/);
});
