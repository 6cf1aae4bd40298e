import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  documentsDatabase,
  hasMongoCode,
  numberedDocuments,
} from "../../../test/support/documents-database.ts";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { mongoErrorCodes } from "../../mql/mql-error.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import type { ChangeFeed, WatchRequest } from "./documents-api.ts";
import { DROPPED_HISTORY_MS } from "./dropped-history.ts";

const quota = { kind: "namespaces", name: "global" } as const;
const COUNT = 100;
const isLost = hasMongoCode(mongoErrorCodes.ChangeStreamHistoryLost);

/** Drops the watched bucket "b" after 100 KB of inserts. Bucket "c" has one change among them. */
async function afterDrop(t: TestContext, storageBytes: number) {
  const clock = new SimulatedClock();
  const { engine, documents, session, insert } = await documentsDatabase(clock);
  t.after(() => engine.close());
  await engine.limits.set(quota, { storageBytes });
  const watch = (request: WatchRequest) => documents.watch(session.context, request);
  const feed = watch({ bucket: "b" });
  const other = watch({ bucket: "c" });
  other.close();
  const rows = numberedDocuments(COUNT, () => ({ text: "x".repeat(1_000) }));
  await insert(...rows.slice(0, 1));
  // A transaction stores the changes of both buckets in shared rows.
  await session.begin();
  await documents.insert(session.context, { bucket: "c", documents: [encodeObject({})] });
  await documents.insert(session.context, {
    bucket: "b",
    documents: rows.slice(1).map(encodeObject),
  });
  await session.commit(session.transaction ?? assert.fail());
  documents.dropBucket(session.context, "b");
  await session.settled();
  const usedLater = async (): Promise<number> => {
    await clock.advance(DROPPED_HISTORY_MS + 5_000);
    return (engine.limits.list()[0] ?? assert.fail()).used;
  };
  return { engine, watch, feed, start: feed.token, otherStart: other.token, usedLater };
}

async function kindsIn(feed: ChangeFeed, count = 1_000): Promise<string[]> {
  return (await feed.next(count, 0)).map(({ kind }) => kind);
}

test("a drop frees the history once open feeds have read it, and keeps all other changes", async (t) => {
  const { watch, feed, start, otherStart, usedLater } = await afterDrop(t, 300_000);
  assert.ok((await usedLater()) > 100_000);
  assert.equal((await kindsIn(feed, COUNT)).length, COUNT);
  const after = feed.token;
  assert.ok((await usedLater()) < 2_000);
  assert.deepEqual([await kindsIn(feed), await kindsIn(feed)], [["drop"], ["invalidate"]]);
  assert.deepEqual(await kindsIn(watch({ bucket: "b", after })), ["drop"]);
  assert.deepEqual(await kindsIn(watch({ bucket: "c", after: otherStart })), ["insert"]);
  assert.throws(() => watch({ bucket: "b", after: start }), isLost);
});

test("the history of a dropped bucket is kept while it is a small part of the quota", async (t) => {
  const { engine, watch, feed, start, usedLater } = await afterDrop(t, 10_000_000);
  feed.close();
  await usedLater();
  const resumed = watch({ bucket: "b", after: start });
  assert.equal((await kindsIn(resumed)).length, COUNT + 1);
  await engine.limits.set(quota, { storageBytes: 50_000 });
  assert.ok((await usedLater()) < 2_000);
});

test("a purge frees the history, also if the namespace and its bucket are created again", async (t) => {
  const clock = new SimulatedClock();
  const { engine, documents, session } = await documentsDatabase(clock);
  t.after(() => engine.close());
  const usedLater = async (): Promise<number> => {
    await clock.advance(DROPPED_HISTORY_MS + 5_000);
    return (engine.limits.list()[0] ?? assert.fail()).used;
  };
  await engine.namespaces.create("team");
  await engine.limits.set({ kind: "namespaces", name: "team" }, { storageBytes: 300_000 });
  documents.watch(session.context, { isEverywhere: true }).close();
  const insert = (text: string) => engine.namespace("team").bucket("b").insert({ text });
  await insert("x".repeat(100_000));
  assert.ok((await usedLater()) > 200_000);
  await engine.namespaces.remove("team");
  await engine.namespaces.purge("team");
  await engine.namespaces.create("team");
  await insert("");
  assert.ok((await usedLater()) < 2_000);
});
