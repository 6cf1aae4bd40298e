import assert from "node:assert/strict";
import { test } from "node:test";
import { readDocument } from "../../bson/read.ts";
import type { BsonValue } from "../../bson/types.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { documentOf, encodeObject, toPlain } from "../../../test/support/documents-fixture.ts";
import { waitForIdle } from "../../../test/support/engine-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { DOCUMENT_BYTES_MAX } from "../../models/documents/bucket-writer.ts";
import {
  hasRetryableWriteReceipts,
  receiptSessionKey,
} from "../../models/documents/retryable-write-receipts.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";

const bucket = "b";
const once = { session: receiptSessionKey("s"), number: 1n, statement: 0, mayBeDone: true };
const increase = { bucket, update: documentOf({ $inc: { a: 1 } }), isMulti: false, once };
const shown = (document: Buffer | undefined): unknown =>
  document && toPlain(readDocument(document));

test("a retried update is applied once, and returns the same result", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  await insert({ _id: 1, a: 0 });
  const request = { ...increase, filter: documentOf({ _id: 1 }) };
  const first = await documents.update(session.context, request);
  assert.deepEqual(first, { matched: 1, modified: 1, upsertedId: undefined, changedIds: [1] });
  assert.deepEqual(await documents.update(session.context, request), {
    ...first,
    isRepeated: true,
  });
  assert.deepEqual(await find(), [{ _id: 1, a: 1 }]);
  // A new number identifies a new write, and invalidates the previous receipt.
  await documents.update(session.context, { ...request, once: { ...once, number: 2n } });
  assert.deepEqual(await find(), [{ _id: 1, a: 2 }]);
  assert.throws(() => documents.update(session.context, request), hasMongoCode(225));
  const other = { bucket, filter: request.filter, isMulti: false, once: { ...once, number: 2n } };
  assert.throws(() => documents.delete(session.context, other), hasMongoCode(72));
  await engine.close();
});

test("a retried upsert or delete is applied once, and a write without effect runs again", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  const request = { ...increase, filter: documentOf({ a: 5 }), isUpsert: true };
  const first = await documents.update(session.context, request);
  const again = await documents.update(session.context, request);
  assert.deepEqual(again, { ...first, isRepeated: true });
  assert.equal((await find()).length, 1);
  const remove = { bucket, filter: documentOf({ b: 1 }), isMulti: false };
  const next = { ...remove, once: { ...once, number: 2n } };
  assert.deepEqual(await documents.delete(session.context, next), { deletedIds: [] });
  await insert({ _id: 1, b: 1 }, { _id: 2, b: 1 });
  assert.deepEqual(await documents.delete(session.context, next), { deletedIds: [1] });
  assert.deepEqual(await documents.delete(session.context, next), {
    deletedIds: [1],
    isRepeated: true,
  });
  await engine.close();
});

test("a retried findAndModify() returns the original document", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert({ _id: 1, a: 0 });
  let number = 0n;
  const twice = async (request: object): Promise<readonly unknown[]> => {
    const named = { ...increase, filter: documentOf({ _id: 1 }), ...request };
    const name = { ...once, number: ++number };
    const first = await documents.findAndModify(session.context, { ...named, once: name });
    const { isRepeated, ...again } = await documents.findAndModify(session.context, {
      ...named,
      once: name,
    });
    assert.equal(isRepeated, true);
    assert.deepEqual(again, first);
    return [shown(first.document), first.matched, first.upsertedId as BsonValue];
  };
  const projection = documentOf({ _id: 0 });
  assert.deepEqual(await twice({}), [{ _id: 1, a: 0 }, 1, undefined]);
  assert.deepEqual(await twice({ returnsNew: true, projection }), [{ a: 2 }, 1, undefined]);
  assert.deepEqual(await twice({ update: undefined }), [{ _id: 1, a: 2 }, 1, undefined]);
  assert.deepEqual(await twice({ isUpsert: true }), [undefined, 0, 1]);
  const isNew = { isUpsert: true, returnsNew: true, filter: documentOf({ _id: 2 }) };
  assert.deepEqual(await twice(isNew), [{ _id: 2, a: 1 }, 0, 2]);
  await engine.close();
});

test("a retried findAndModify() also returns a document that fills a whole operation", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  const rest = encodeObject({ _id: 1, a: 0, text: "" }).length;
  await insert({ _id: 1, a: 0, text: "x".repeat(DOCUMENT_BYTES_MAX - rest) });
  const request = { ...increase, filter: documentOf({ _id: 1 }) };
  const { document } = await documents.findAndModify(session.context, request);
  const before = Buffer.from(document ?? assert.fail());
  const again = await documents.findAndModify(session.context, request);
  assert.equal(again.isRepeated, true);
  assert.ok(again.document?.equals(before));
  await engine.close();
});

test("a retried update that scans for many time slices is applied once", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase(new TickingClock());
  await insert(...numberedDocuments(3_000, (id) => ({ b: id, a: 0 })));
  const request = { ...increase, filter: documentOf({ b: 2_999 }) };
  const first = documents.update(session.context, request);
  assert.ok(first instanceof Promise);
  assert.deepEqual((await first).changedIds, [2_999]);
  assert.equal((await documents.update(session.context, request)).isRepeated, true);
  assert.deepEqual(await find({ b: 2_999 }), [{ _id: 2_999, b: 2_999, a: 1 }]);
  await engine.close();
});

test("a retried insert skips inserted documents, and retries failed ones", async () => {
  const { engine, documents, session, find, remove } = await documentsDatabase();
  const rows = [0, 1, 1, 2, 3].map((_id) => encodeObject({ _id }));
  const request = { bucket, documents: rows, once, isOrdered: false };
  const first = await documents.insert(session.context, {
    ...request,
    documents: rows.slice(0, 4),
  });
  assert.deepEqual([first.inserted, first.failed.map(({ index }) => index)], [3, [2]]);
  await remove({ _id: 0 });
  const again = await documents.insert(session.context, request);
  assert.deepEqual([again.inserted, again.failed.map(({ index }) => index)], [4, [2]]);
  assert.deepEqual(
    [again.ids, again.repeated],
    [
      [0, 1, 2, 3],
      [0, 1, 3],
    ],
  );
  assert.deepEqual(await find(), [{ _id: 1 }, { _id: 2 }, { _id: 3 }]);
  await engine.close();
});

test("receipts are deleted with their session, or after half an hour", async () => {
  const clock = new SimulatedClock();
  const { engine, documents, session } = await documentsDatabase(clock);
  const request = { bucket, documents: [encodeObject({})], once };
  const write = (): unknown => documents.insert(session.context, request);
  const view = (): boolean => hasRetryableWriteReceipts(engine.openSession().view());
  await write();
  await session.settled();
  assert.equal(view(), true);
  await documents.dropReceipts([once.session]);
  assert.equal(view(), false);
  await write();
  for (let minute = 0; minute < 40; minute++) {
    await clock.advance(60_000);
    await waitForIdle();
  }
  assert.equal(view(), false);
  await engine.close();
});
