import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { BucketWriter } from "../../models/documents/bucket-writer.ts";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { EngineFixture, waitForIdle } from "../../../test/support/engine-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";

const index = { key: documentOf({ a: 1 }) };

test("large buckets are indexed concurrently with writes", async () => {
  const database = await documentsDatabase(new TickingClock());
  const { engine, documents, session, insert, update, remove } = database;
  await insert(...numberedDocuments(1_000, (id) => ({ a: id % 50 })));
  const building = documents.createIndexes(session.context, "b", [index]);
  assert.equal(documents.listIndexes(session.context, "b")[0]?.state, "building");
  await insert({ _id: 9_000, a: 7 });
  await update({ _id: { $lt: 10 } }, { $set: { a: [70, 71] } });
  await remove({ _id: { $gte: 990, $lt: 1_000 } });
  const { before, after } = await building;
  assert.deepEqual([before, after], [1, 2]);
  const [built] = documents.listIndexes(session.context, "b");
  assert.deepEqual([built?.state, built?.progress, built?.isMultikey], ["ready", 1, true]);
  checkDocumentRows(session.view());
  await engine.close();
});

test("documents that cannot be indexed can be deleted and changed during the build", async () => {
  const database = await documentsDatabase(new TickingClock());
  const { engine, documents, session, insert, update, remove } = database;
  await insert(
    ...numberedDocuments(1_000),
    { _id: 2_000, a: [1], b: [2] },
    { _id: 2_001, a: [1], b: [2] },
  );
  const building = documents.createIndexes(session.context, "b", [
    { key: documentOf({ a: 1, b: 1 }) },
  ]);
  assert.deepEqual(await remove({ _id: 2_000 }), [2_000]);
  assert.equal((await update({ _id: 2_001 }, { $set: { b: 2 } })).modified, 1);
  await building;
  checkDocumentRows(session.view());
  await engine.close();
});

test("createIndexes() throws if a document cannot be indexed, and beginIndexes() stores the error", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert(...numberedDocuments(1_000), { _id: 2_000, a: [1], b: [2] });
  const wanted = [{ key: documentOf({ a: 1, b: 1 }) }];
  await assert.rejects(
    async () => documents.createIndexes(session.context, "b", wanted),
    hasMongoCode(171),
  );
  assert.deepEqual(documents.listIndexes(session.context, "b"), []);
  documents.beginIndexes(session.context, "b", wanted);
  await waitForIdle(30);
  const [failed] = documents.listIndexes(session.context, "b");
  assert.equal(failed?.state, "failed");
  assert.equal(failed.error, "cannot index parallel arrays [b] [a]");
  await engine.close();
});

test("a build resumes after a failed log write and after a crash", async (t) => {
  const fixture = await EngineFixture.start(t, { clock: (start) => new TickingClock(start) });
  const state = () => {
    const { documents } = fixture.engine;
    return documents.listIndexes(fixture.engine.openSession().context, "b")[0]?.state;
  };
  const documents = numberedDocuments(1_000, (id) => ({ a: id })).map(encodeObject);
  const session = fixture.engine.openSession();
  await fixture.engine.documents.insert(session.context, { bucket: "b", documents });
  fixture.engine.documents.beginIndexes(session.context, "b", [index]);
  await session.settled();
  assert.equal(state(), "building");
  fixture.failAppend(new CronosError("IO", "Disk is gone"));
  await waitForIdle(10);
  await fixture.advance(400);
  await fixture.kill();
  assert.equal(state(), "building");
  fixture.failAppend(new CronosError("IO", "Disk is gone"));
  await waitForIdle(10);
  await fixture.advance(1_000);
  await fixture.advance(1_000);
  await waitForIdle(500);
  assert.equal(state(), "ready");
  checkDocumentRows(fixture.engine.openSession().view());
});

test("a request that waits for a build fails when the database is closed", async () => {
  const { engine, documents, session, insert } = await documentsDatabase(new TickingClock());
  await insert(...numberedDocuments(3_000));
  const building = Promise.resolve(documents.createIndexes(session.context, "b", [index]));
  const rejected = assert.rejects(building, (error) => isCronosError(error, "CLOSED"));
  await session.settled();
  await engine.close();
  await rejected;
});

test("a unique index finds a duplicate wherever its search pauses", async (t) => {
  const { engine, documents, session, insert, update } = await documentsDatabase();
  await insert(...numberedDocuments(600, (a) => ({ a })));
  const unique = [{ ...index, isUnique: true }];
  const original = BucketWriter.prototype.checkEntries;
  t.mock.method(
    BucketWriter.prototype,
    "checkEntries",
    function (this: BucketWriter, ...[id, from]: Parameters<typeof original>) {
      return original.call(this, id, from, () => true);
    },
  );
  for (const a of [0, 62, 63, 64, 598]) {
    await update({ _id: 599 }, { $set: { a } });
    const built = async () => documents.createIndexes(session.context, "b", unique);
    await assert.rejects(built, new RegExp(`dup key: { a: ${a} }`));
  }
  await update({ _id: 599 }, { $set: { a: 599 } });
  await documents.createIndexes(session.context, "b", unique);
  checkDocumentRows(session.view());
  await engine.close();
});
