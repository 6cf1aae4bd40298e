/** Tests a long update that fails on one document after it has changed others. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { must } from "../../src/base/assert.ts";
import { documentsDatabase } from "../support/documents-database.ts";
import { SimulatedShards } from "../support/simulated-shards.ts";
import { TickingClock } from "../support/ticking-clock.ts";

const documents = Array.from({ length: 1_200 }, (_, _id) => ({ _id, n: _id < 1_199 ? 0 : "text" }));

test("a long update that fails is undone, and its transaction continues", async (t) => {
  const { engine, session, insert, update, find } = await documentsDatabase(new TickingClock());
  t.after(() => engine.close());
  await insert(...documents);
  await session.begin();
  await update({ _id: 3 }, { $set: { n: 7 } });
  await assert.rejects(update({}, { $inc: { n: 1 }, $set: { more: "x" } }), /non-numeric/);
  await session.commit(must(session.transaction));
  assert.deepEqual(await find(), documents.with(3, { _id: 3, n: 7 }));
  await assert.rejects(update({}, { $inc: { n: 1 } }), /non-numeric.*applied only in part/);
});

test("BUCKET.UPDATE ALL is undone in MULTI, and alone reports a partial write", async (t) => {
  const client = (await SimulatedShards.start(t, { count: 1 })).connect(0);
  const insert = ["BUCKET.INSERT", "b", "DOCS", ...documents.map((each) => JSON.stringify(each))];
  await client.pipeline("BUCKET.CREATE b", insert);
  const update = 'BUCKET.UPDATE b {} {"$inc":{"n":1}} ALL';
  const replies = await client.pipeline("MULTI", update, "EXEC", 'BUCKET.COUNT b {"n":1}', update);
  assert.match(String(replies[2]), /non-numeric/);
  assert.equal(replies[3], "0");
  assert.match(String(replies[4]), /applied only in part/);
});
