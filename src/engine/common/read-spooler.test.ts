import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { documentOf, drainCursor, encodeObject } from "../../../test/support/documents-fixture.ts";
import { until } from "../../../test/support/until.ts";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import type { DocumentCursor, FindRequest } from "../documents/documents-api.ts";
import { open } from "../open/open.ts";
import { defaultSpoolLimits } from "./read-spooler.ts";

const COUNT = 1_500;
const text = "x".repeat(1_000);
const documents = Array.from({ length: COUNT }, (_, _id) => ({ _id, n: _id, text }));
const bucket = "b";

async function start(t: TestContext, limits: Partial<typeof defaultSpoolLimits> = {}) {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-spool-"));
  const db = await open(directory, { clock: "simulated" });
  t.after(() => db.close().then(() => rm(directory, { recursive: true })));
  const spooler = must(db.spooler);
  spooler.limits = { ...defaultSpoolLimits, pinnedBytes: 1, ...limits };
  const { shard } = db.shardParts;
  const session = db.openSession();
  const { context } = session;
  await db.documents.insert(context, { bucket, documents: documents.map(encodeObject) });
  await session.settled();
  await shard.flush();
  return {
    db,
    shard,
    spooler,
    context,
    files: () => readdirSync(directory).filter((name) => name.startsWith("spill-")).length,
    /** Opens a cursor, and reads its first ten documents. */
    async find(request: Omit<FindRequest, "bucket">): Promise<DocumentCursor> {
      const cursor = await db.documents.find(context, { bucket, ...request });
      assert.equal((await cursor.next(10, 1e6)).length, 10);
      return cursor;
    },
    /** Deletes the last hundred documents, and flushes. */
    async change(): Promise<void> {
      await db.bucket(bucket).deleteMany({ _id: { $gte: COUNT - 100 } });
      await db.keys.increment("changes");
      await shard.flush();
    },
    released: () => until(() => shard.stats.snapshotPinnedBytes === 0),
  };
}

const filter = documentOf({ n: { $gte: 0 } });
const requests = {
  "a range": {},
  "a filter": { filter },
  "a sort": { sort: documentOf({ n: 1 }) },
};

for (const [name, request] of Object.entries(requests)) {
  test(`an idle cursor of ${name} releases its snapshot, and returns the same state`, async (t) => {
    const { find, change, released, files } = await start(t, { ownBytes: 1 });
    const cursor = await find(request);
    await change();
    await released();
    assert.equal(files(), 1);
    assert.deepEqual(await drainCursor(cursor), documents.slice(10));
    await until(() => files() === 0);
  });
}

test("a cursor that is read during flushes returns each document once", async (t) => {
  const { find, change } = await start(t, { ownBytes: 1, totalBytes: 1 });
  const cursor = await find({ filter, limit: COUNT - 5 });
  const read: Buffer[] = [];
  while (!cursor.isExhausted) {
    await change();
    read.push(...(await cursor.next(300, 1e6)));
  }
  assert.ok(Buffer.concat(read).equals(Buffer.concat(documents.slice(10, -5).map(encodeObject))));
});

for (const request of [{}, { filter }]) {
  const name = "filter" in request ? "a filter" : "a range";
  test(`a large scan of ${name} resumes on a newer state if it may`, async (t) => {
    const { db, find, change, released } = await start(t, { ownBytes: 1 });
    const cursor = await find({ ...request, mayResume: true });
    const ofDropped = await find({ ...request, mayResume: true });
    await change();
    await released();
    assert.deepEqual(await drainCursor(cursor), documents.slice(10, -100));
    await db.bucket(bucket).drop();
    await assert.rejects(drainCursor(ofDropped), /dropped or renamed/);
  });
}

test("a cursor that cannot be spooled is aborted only after an idle time", async (t) => {
  const { db, find, change, spooler } = await start(t, { files: 0, blockedPinnedBytes: 1 });
  const [slow, forgotten] = [await find({}), await find({})];
  await change();
  await until(() => [...spooler.spools].every(({ hasBlocks }) => hasBlocks));
  await change();
  assert.deepEqual(await drainCursor(slow), documents.slice(10));
  await db.clock.advance(defaultSpoolLimits.blockedIdleMs);
  await change();
  await assert.rejects(drainCursor(forgotten), /aborted: it was idle for 3 s/);
  assert.equal(forgotten.isExhausted, false);
});

test("a cursor that cannot be spooled is not aborted for what it cost before its last use", async (t) => {
  const { db, find, change, spooler } = await start(t, { files: 0, blockedPinnedBytes: 1e9 });
  const cursor = await find({});
  await change();
  const [spool = assert.fail()] = spooler.spools;
  await until(() => spool.hasBlocks);
  for (let round = 0; round < 3; round++) {
    await db.clock.advance(defaultSpoolLimits.blockedIdleMs);
    spool.review(0.6e9);
    await cursor.next(1, 1e6);
  }
  assert.deepEqual(await drainCursor(cursor), documents.slice(13));
});

test("a spool gives its space back when the disk is full", async (t) => {
  const { shard, find, change, released, files } = await start(t);
  const cursor = await find({});
  await change();
  await released();
  const cause = t.mock.getter(shard, "cause", () => new CronosError("DISK_FULL", "Full"));
  await change();
  cause.mock.restore();
  await until(() => files() === 0);
  await assert.rejects(drainCursor(cursor), /aborted: the disk is full/);
});

test("a stalled time-series query releases its snapshot, and returns the same rows", async (t) => {
  const { db, change, released, spooler } = await start(t);
  const series = db.series("metrics");
  await series.query("CREATE DATABASE metrics");
  const lines = Array.from({ length: 3_000 }, (_, at) => `m,s=${at % 5} n=${at}i,t="a" ${at}`);
  await series.write(lines.join("\n"));
  const expected: unknown[] = [];
  for await (const row of series.rows("SELECT * FROM m GROUP BY s")) expected.push(row);
  const rows = series.rows("SELECT * FROM m GROUP BY s");
  const read = [(await rows.next()).value];
  await series.query("DROP MEASUREMENT m");
  await change();
  await released();
  for await (const row of rows) read.push(row);
  assert.equal(JSON.stringify(read), JSON.stringify(expected));
  assert.equal(spooler.spools.size, 0);
});

test("cursors without a file hold a bounded amount of memory, and lose no result", async (t) => {
  const { find, change, spooler } = await start(t, { files: 0, memoryBytes: 1 });
  const cursors = await Promise.all(Array.from({ length: 3 }, () => find({ filter })));
  await change();
  await until(() => spooler.memoryBytes > 0);
  for (let count = 0; count < 2 * cursors.length; count++) await spooler.nextSlice();
  assert.equal([...spooler.spools].filter(({ hasBlocks }) => hasBlocks).length, 1);
  for (const cursor of cursors) assert.deepEqual(await drainCursor(cursor), documents.slice(10));
  assert.equal(spooler.memoryBytes, 0);
});

test("above the total size of spools, a cursor that may resume is not spooled", async (t) => {
  const { find, change, released, files } = await start(t, { totalBytes: 0 });
  const cursor = await find({ filter, mayResume: true });
  await change();
  await released();
  assert.equal(files(), 0);
  assert.deepEqual(await drainCursor(cursor), documents.slice(10, -100));
});
