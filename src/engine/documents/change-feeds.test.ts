import assert from "node:assert/strict";
import { test } from "node:test";
import { isCronosError } from "../../base/errors.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { waitForIdle } from "../../../test/support/engine-fixture.ts";
import { readField } from "../../bson/read.ts";
import { CHANGE_RETENTION_MS } from "../../models/documents/watched-scopes.ts";
import { receiptSessionKey } from "../../models/documents/retryable-write-receipts.ts";
import { RECENT_CHANGES_BUFFER_BYTES } from "../../models/documents/recent-changes.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import type { ChangeFeed, DocumentChange } from "./documents-api.ts";

/** Reads the given number of changes, one at a time. */
async function take(feed: ChangeFeed, count: number): Promise<readonly DocumentChange[]> {
  const changes: DocumentChange[] = [];
  while (changes.length < count) {
    const found = await feed.next(1, 1_000);
    assert.notEqual(found.length, 0, `${changes.length} of ${count} changes came`);
    changes.push(...found);
  }
  return changes;
}

test("watch() returns changes in order, and resumes after a token", async () => {
  const { engine, documents, session, insert, update, remove } = await documentsDatabase();
  await insert({ _id: 0 });
  const feed = documents.watch(session.context, { bucket: "b" });
  await insert({ _id: 1 });
  await update({ _id: 1 }, { $set: { a: 1 } });
  await remove({ _id: 1 });
  const changes = await take(feed, 3);
  assert.deepEqual(
    changes.map(({ kind }) => kind),
    ["insert", "update", "delete"],
  );
  feed.close();
  const later = documents.watch(session.context, { bucket: "b", after: changes[0]?.token });
  const [second] = await take(later, 1);
  assert.deepEqual(second?.description?.updatedFields, documentOf({ a: 1 }));
  documents.dropBucket(session.context, "b");
  const rest = (await take(later, 3)).map(({ kind }) => kind);
  assert.deepEqual(rest, ["delete", "drop", "invalidate"]);
  assert.equal(later.isEnded, true);
  await engine.close();
});

test("watch() includes earlier writes of a transaction that commits later", async () => {
  const { engine, documents, session, insert, update, remove } = await documentsDatabase();
  await session.begin();
  await insert({ _id: 1 });
  await update({ _id: 1 }, { $set: { a: 1 } });
  const feed = documents.watch(engine.openSession().context, {
    bucket: "b",
    showsDefinitions: true,
  });
  await remove({ _id: 1 });
  await session.commit(session.transaction ?? assert.fail());
  const changes = await feed.next(9, 0);
  assert.deepEqual(
    changes.map(({ kind }) => kind),
    ["create", "insert", "update", "delete"],
  );
  assert.deepEqual(changes[2]?.description?.updatedFields, documentOf({ a: 1 }));
  await engine.close();
});

test("watch() conflicts with an open transaction whose write was too large to keep", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await session.begin();
  await insert({ _id: 1, text: "x".repeat(RECENT_CHANGES_BUFFER_BYTES / 2) });
  documents.watch(engine.openSession().context, { bucket: "b" });
  const committed = session.commit(session.transaction ?? assert.fail());
  await assert.rejects(committed, (error) => isCronosError(error, "CONFLICT"));
  await engine.close();
});

test("watch() ignores a bucket with the same name in another namespace", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert({ _id: 0 });
  const other = engine.openSession();
  other.enterNamespace("other");
  await documents.createBucket(other.context, "b");
  const feed = documents.watch(session.context, { bucket: "b" });
  documents.watch(other.context, {});
  const to = { namespace: "global", bucket: "c", dropsTarget: false };
  documents.renameBucket(other.context, "b", to);
  await insert({ _id: 1 });
  assert.deepEqual(
    (await take(feed, 1)).map(({ kind }) => kind),
    ["insert"],
  );
  await engine.close();
});

test("a feed that waits ends with the database, or when it is closed", async () => {
  const { engine, documents, session } = await documentsDatabase();
  const isClosed = (error: unknown): boolean => isCronosError(error, "CLOSED");
  const feed = documents.watch(session.context, { bucket: "b" });
  const closed = assert.rejects(feed.next(1, 600_000), isClosed);
  feed.close();
  await closed;
  const next = documents.watch(session.context, { bucket: "b" }).next(1, 600_000);
  const ended = assert.rejects(next, isClosed);
  await session.settled();
  await engine.close();
  await ended;
});

test("foreign and expired tokens are rejected", async () => {
  const { engine, documents, session } = await documentsDatabase();
  const watch = (after: string) => () => documents.watch(session.context, { bucket: "b", after });
  assert.throws(watch("x"), hasMongoCode(260));
  assert.throws(watch("00000000000000"), hasMongoCode(286));
  await engine.close();
});

test("watch() reads large changes a few at a time", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  const feed = documents.watch(session.context, { bucket: "b" });
  await insert(...[1, 2, 3].map((_id) => ({ _id, text: "x".repeat(600_000) })));
  const next = async () => (await feed.next(100, 60_000)).map(({ id }) => id);
  // The batch boundaries depend on how fast the changes were written.
  const batches = [await next()];
  while (batches.flat().length < 3) batches.push(await next());
  assert.deepEqual(batches.flat(), [1, 2, 3]);
  assert.ok(batches.length > 1, "All came at once");
  feed.close();
  await engine.close();
});

test("a large document can be changed while it is watched", async () => {
  const { engine, documents, session, insert, update } = await documentsDatabase();
  await insert({ _id: 1, text: "x".repeat(12_000_000) });
  const feed = documents.watch(session.context, { bucket: "b" });
  const kept: unknown[] = [];
  for (const $set of [{ a: 1 }, { text: "y".repeat(12_000_000) }, { text: "" }]) {
    await update({ _id: 1 }, { $set });
    const [change] = await feed.next(1, 60_000);
    const fields = [...(change?.description?.updatedFields.keys() ?? [])];
    kept.push([...fields, change?.before !== undefined, change?.document !== undefined]);
  }
  assert.deepEqual(kept, [
    ["a", false, true],
    ["text", false, false],
    ["text", true, true],
  ]);
  feed.close();
  await engine.close();
});

test("a document of the largest size can be inserted while its bucket is watched", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  const feed = documents.watch(session.context, { bucket: "b" });
  const { failed } = await insert({ _id: 1, text: "x".repeat(16 * 1024 * 1024 - 30) });
  assert.deepEqual(failed, []);
  const [change] = await feed.next(1, 60_000);
  assert.deepEqual([change?.kind, change?.id, change?.document], ["insert", 1, undefined]);
  feed.close();
  await engine.close();
});

test("a document with an _id of 8 MB can be written once while it is watched", async () => {
  const { engine, documents, session } = await documentsDatabase();
  const feed = documents.watch(session.context, { bucket: "b" });
  const _id = "x".repeat(8 * 1024 * 1024);
  const request = { bucket: "b", filter: documentOf({ _id }), isMulti: false, isUpsert: true };
  for (const [at, kind] of ["insert", "update"].entries()) {
    const once = {
      session: receiptSessionKey("s"),
      number: BigInt(at),
      statement: 0,
      mayBeDone: false,
    };
    await documents.update(session.context, {
      ...request,
      update: documentOf({ $inc: { a: 1 } }),
      once,
    });
    const [change] = await feed.next(1, 60_000);
    assert.deepEqual([change?.kind, change?.id === _id], [kind, true]);
  }
  feed.close();
  await engine.close();
});

test("an index that is built in the background is reported when it is ready", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert(...numberedDocuments(501));
  const feed = documents.watch(session.context, { bucket: "b", showsDefinitions: true });
  const indexes = [{ key: documentOf({ a: 1 }), isUnique: true }];
  await assert.rejects(
    async () => documents.createIndexes(session.context, "b", indexes),
    hasMongoCode(11_000),
  );
  await documents.createIndexes(session.context, "b", [{ key: documentOf({ b: 1 }) }]);
  const changes = await feed.next(10, 60_000);
  const told = changes.map(({ kind, is }) => [kind, is?.index?.name]);
  assert.deepEqual(told, [["createIndexes", "b_1"]]);
  feed.close();
  await engine.close();
});

test("watch() from a past time includes unwatched updates and deletes", async () => {
  const { engine, documents, session, insert, update, remove } = await documentsDatabase();
  const from = documents.startTimeOf("write");
  await insert({ _id: 1, a: 1, b: "x".repeat(200) }, { _id: 2, a: 1 });
  await update({ _id: 1 }, { $inc: { a: 1 } });
  await update({ _id: 2 }, { $unset: { a: 1 }, $set: { c: 3 } });
  await remove({ _id: 1 });
  const changes = await take(documents.watch(session.context, { bucket: "b", from }), 5);
  const shown = changes.map(({ kind, id, description }) => {
    return [kind, id, description?.updatedFields, description?.removedFields];
  });
  assert.deepEqual(shown.slice(1), [
    ["insert", 2, undefined, undefined],
    ["update", 1, documentOf({ a: 2 }), []],
    ["update", 2, documentOf({ c: 3 }), ["a"]],
    ["delete", 1, undefined, undefined],
  ]);
  await engine.close();
});

test("watch() from a time fails only if a change of its bucket has left memory", async () => {
  const clock = new SimulatedClock();
  const { engine, documents, session, insert } = await documentsDatabase(clock);
  const from = clock.now();
  await insert({ _id: "first" });
  await clock.advance(1);
  for (let id = 0; id < 12; id++)
    await insert({ _id: id, text: `${id}`.repeat(RECENT_CHANGES_BUFFER_BYTES / 16) });
  await clock.advance(1);
  for (const _id of ["a", "b", "c"])
    await insert({ _id, text: _id.repeat(RECENT_CHANGES_BUFFER_BYTES / 4) });
  assert.throws(() => documents.watch(session.context, { bucket: "b", from }), hasMongoCode(286));
  documents.watch(session.context, { bucket: "other", from }).close();
  const changes = await take(documents.watch(session.context, { bucket: "b", from: from + 2 }), 3);
  const texts = changes.map(({ document }) => document && readField(document, "text"));
  assert.ok(
    texts.every((text, at) => text === "abc".charAt(at).repeat(RECENT_CHANGES_BUFFER_BYTES / 4)),
  );
  await engine.close();
});

test("a feed that was not read for a day fails, and one that waits loses nothing", async () => {
  const clock = new SimulatedClock();
  const { engine, documents, session, insert } = await documentsDatabase(clock);
  const idle = documents.watch(session.context, { bucket: "other" });
  const waiting = documents
    .watch(session.context, { bucket: "b" })
    .next(1, 3 * CHANGE_RETENTION_MS);
  for (let hours = 0; hours < 26; hours++) {
    await clock.advance(60 * 60 * 1000);
    await waitForIdle();
  }
  await insert({ _id: 1 });
  assert.deepEqual(
    (await waiting).map(({ id }) => id),
    [1],
  );
  await assert.rejects(idle.next(1, 0), hasMongoCode(286));
  await engine.close();
});

test("a token ahead of the newest change is refused", async () => {
  const { engine, documents, session } = await documentsDatabase();
  documents.watch(session.context, { bucket: "b" }).close();
  const ahead = { bucket: "b", after: "00000000010000" };
  assert.throws(() => documents.watch(session.context, ahead), hasMongoCode(286));
  await engine.close();
});

test("watch() reports a bucket that is renamed into its namespace", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert({ _id: 0 });
  const other = engine.openSession();
  other.enterNamespace("other");
  const feed = documents.watch(other.context, {});
  documents.renameBucket(session.context, "b", {
    namespace: "other",
    bucket: "c",
    dropsTarget: false,
  });
  assert.deepEqual(
    (await take(feed, 1)).map(({ kind }) => kind),
    ["rename"],
  );
  await engine.close();
});

test("the start time of a read is not after a change that is not durable", async () => {
  const clock = new SimulatedClock();
  const { engine, documents, session, insert } = await documentsDatabase(clock);
  await insert({ _id: 0 });
  await session.settled();
  const began = clock.now();
  const inserted = insert({ _id: 1 });
  clock.step(5);
  const times = () => [documents.startTimeOf("read"), documents.startTimeOf("write")];
  assert.deepEqual(times(), [began, began + 5]);
  await inserted;
  await session.settled();
  assert.deepEqual(times(), [began + 5, began + 5]);
  await engine.close();
});

test("a feed can begin with the changes that are not durable yet", async (t) => {
  const { engine, documents, session, insert, log } = await documentsDatabase();
  t.after(() => engine.close());
  log.hold();
  await insert({ _id: 1 });
  const feed = documents.watch(engine.openSession().context, {
    bucket: "b",
    includesPending: true,
  });
  log.release();
  await insert({ _id: 2 });
  await session.settled();
  const changes = await feed.next(10, 0);
  assert.deepEqual(
    changes.map(({ id }) => id),
    [1, 2],
  );
  feed.close();
});

for (const [name, { total, every, count, bytes }] of Object.entries({
  "in large batches": { total: 1_200, every: 1, count: 1_000, bytes: 0 },
  "one change at a time": { total: 200, every: 1, count: 1, bytes: 0 },
  "of large documents": { total: 12, every: 1, count: 1, bytes: 200_000 },
  "of a quiet bucket beside a busy one": { total: 1_200, every: 100, count: 1, bytes: 0 },
})) {
  test(`a feed pauses while it reads a backlog ${name}`, async (t) => {
    const clock = new SimulatedClock();
    const { engine, documents, session, insert } = await documentsDatabase(clock);
    t.after(() => engine.close());
    documents.watch(session.context, { bucket: "busy" }).close();
    let feed = documents.watch(session.context, { bucket: "b" });
    const wanted = numberedDocuments(total / every, () => ({ text: "x".repeat(bytes) }));
    const others = Array.from({ length: every - 1 }, () => encodeObject({}));
    for (const document of wanted) {
      if (every > 1) await documents.insert(session.context, { bucket: "busy", documents: others });
      await insert(document);
    }
    await session.settled();
    // Only a feed that starts in the past reads the changes of other buckets.
    if (every > 1) feed = documents.watch(session.context, { bucket: "b", after: feed.token });
    const pauses = t.mock.method(schedulerOf(clock), "nextSlice").mock;
    const ids: unknown[] = [];
    while (ids.length < wanted.length) {
      const changes = await feed.next(count, 0);
      assert.notEqual(changes.length, 0);
      ids.push(...changes.map(({ id }) => id));
    }
    assert.deepEqual(ids, [...wanted.keys()]);
    assert.ok(pauses.callCount() >= 1 && pauses.callCount() <= 4, `${pauses.callCount()} pauses`);
  });
}

test("many waiting feeds are woken in slices, and each gets every change once", async () => {
  const { engine, documents, session, insert } = await documentsDatabase();
  await insert({ _id: 0 });
  const feeds = Array.from({ length: 1000 }, () =>
    documents.watch(session.context, { bucket: "b" }),
  );
  await waitForIdle();
  let inTurn = 0;
  let inTurnMax = 0;
  const read = async (feed: ChangeFeed): Promise<unknown[]> => {
    const ids = [];
    while (ids.length < 2) {
      const changes = await feed.next(10, 60_000);
      if (inTurn++ === 0) setImmediate(() => (inTurn = 0));
      inTurnMax = Math.max(inTurnMax, inTurn);
      ids.push(...changes.map(({ id }) => id));
    }
    return ids;
  };
  const closed = assert.rejects(read(feeds[999] as ChangeFeed), { code: "CLOSED" });
  const reads = Promise.all(feeds.slice(0, 999).map(read));
  feeds[999]?.close();
  await insert({ _id: 1 });
  await insert({ _id: 2 });
  for (const ids of await reads) assert.deepEqual(ids, [1, 2]);
  assert.ok(inTurnMax < 600, `${inTurnMax} feeds have read in one turn`);
  await closed;
  await engine.close();
});

for (const [name, ids] of Object.entries({ "for changes": [], "for their slices": [1] })) {
  test(`many feeds whose timeouts pass while they wait ${name} end in slices`, async (t) => {
    const clock = new SimulatedClock();
    const { engine, documents, session, insert } = await documentsDatabase(clock);
    await insert({ _id: 0 });
    const feeds = Array.from({ length: 1000 }, () =>
      documents.watch(session.context, { bucket: "b" }),
    );
    await waitForIdle();
    let ended = 0;
    const reads = feeds.map((feed) => feed.next(10, 1_000).finally(() => ended++));
    let allowSlices = (): void => {};
    const allowed = new Promise<void>((resolve) => (allowSlices = resolve));
    t.mock.method(schedulerOf(clock), "join", () => () => allowed);
    for (const _id of ids) await insert({ _id });
    await clock.advance(1_000);
    const endedInFirstSlice = ended;
    allowSlices();
    for (const changes of await Promise.all(reads))
      assert.deepEqual(
        changes.map(({ id }) => id),
        ids,
      );
    await engine.close();
    assert.ok(endedInFirstSlice < 300, `${endedInFirstSlice} feeds have ended in one slice`);
  });
}
