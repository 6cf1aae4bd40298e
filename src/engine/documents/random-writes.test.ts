import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";

const COUNT = 2_000;
const half = { $lt: [{ $rand: {} }, 0.5] };

async function fixture(t: TestContext) {
  const database = await documentsDatabase(new TickingClock());
  t.after(() => database.engine.close());
  await database.insert(...numberedDocuments(COUNT, () => ({ state: "new", tags: ["a", "b"] })));
  return database;
}

/** The bounds are nine standard deviations from the mean. */
function assertHalf(count: number): void {
  assert.ok(count > 800 && count < 1_200, `${count} of ${COUNT}`);
}

test("a write in parts changes the share of documents that its filter samples", async (t) => {
  const { session, update, remove } = await fixture(t);
  assertHalf((await update({ $sampleRate: 0.5 }, { $inc: { n: 1 } })).modified);
  assertHalf((await update({ tags: "b", $expr: half }, { $set: { "tags.$": "c" } })).modified);
  await session.begin();
  assertHalf((await update({ $expr: half }, { $inc: { n: 1 } })).modified);
  await session.commit(session.transaction ?? assert.fail());
  assertHalf((await remove({ $sampleRate: 0.5 })).length);
});

test("a write does not sample the documents that its caller has sampled", async (t) => {
  const { documents, session } = await fixture(t);
  const ids = Array.from({ length: 100 }, (_, id) => id);
  for (const isListed of [false, true]) {
    const filter = documentOf({ $sampleRate: 0.5 });
    const request = { bucket: "b", filter, update: documentOf({ $inc: { n: 1 } }), isMulti: true };
    const { modified } = await documents.update(session.context, { ...request, ids, isListed });
    assert.equal(modified, 100);
  }
});

test("a sampling write checks its other conditions again", async (t) => {
  const { engine, documents, find, update } = await fixture(t);
  const always = { $lt: [{ $rand: {} }, 2] };
  const $expr = { $and: [{ $eq: ["$state", "new"] }, always] };
  const updating = update({ $expr }, { $set: { state: "sampled" } });
  await documents.update(engine.openSession().context, {
    bucket: "b",
    filter: documentOf({ _id: COUNT - 1 }),
    update: documentOf({ $set: { state: "taken" } }),
    isMulti: false,
  });
  assert.equal((await updating).matched, COUNT - 1);
  assert.equal((await find({ state: "taken" })).length, 1);
});
