/** Transactions that write points are slowed down while sealing is behind, and are not refused. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { waitForIdle } from "../../../test/support/engine-fixture.ts";
import { latch, openLibrary } from "../../../test/support/library-database.ts";
import { hosts, SeriesShards } from "../../../test/support/sharded-series.ts";
import { CronosError } from "../../base/errors.ts";
import { HeadBufferSealer } from "../../models/series/points/sealer.ts";
import { StorageMaintenance } from "../../models/series/points/storage-maintenance.ts";
import { PointOutbox } from "../series/points/outbox.ts";
import type { Database } from "./database-api.ts";
import type { TransactOptions } from "./run-transaction.ts";

/** Each point fills a head. */
async function start(t: TestContext) {
  const db = await openLibrary(t, { settings: { seriesHeadBytes: 1_000 }, warn: () => {} });
  await db.series("db").createDatabase();
  const count = async () =>
    (await db.series("db").query("SELECT count(v) FROM m"))[0]?.rows[0]?.count;
  return { db, count };
}

/** Returns a function that lets the sealing continue. */
function stopSealing(t: TestContext): () => void {
  const { sealFrozen } = StorageMaintenance.prototype;
  const resumed = latch();
  t.mock.method(StorageMaintenance.prototype, "sealFrozen", function (this: StorageMaintenance) {
    return resumed.opened.then(() => sealFrozen.call(this));
  });
  return () => resumed.open();
}

type Write = (db: Database, n: number) => Promise<unknown>;

function asyncWrite(options: TransactOptions): Write {
  return (db, n) =>
    db.transact(async (tx) => {
      await tx.keys().get(`k${n}`);
      await tx.series("db").write(`m v=1 ${n}`);
    }, options);
}

const writes: Record<string, Write> = {
  synchronous: (db, n) => db.transact((tx) => tx.series("db").write(`m v=1 ${n}`)),
  async: asyncWrite({}),
  protected: asyncWrite({ tries: 1 }),
  exclusive: asyncWrite({ tries: 1, exclusive: true }),
  atomic: (db, n) => db.atomic((tx) => [tx.series("db").write(`m v=1 ${n}`)]),
};

for (const [name, write] of Object.entries(writes)) {
  test(`a flood of ${name} transactions waits for sealing, and delays no other write`, async (t) => {
    const { db, count } = await start(t);
    const resume = stopSealing(t);
    let ended = 0;
    for (const n of [0, 1]) await write(db, n);
    const flood = Array.from({ length: 200 }, (_, n) => write(db, n + 2).finally(() => ended++));
    const outcomes = Promise.allSettled(flood);
    await waitForIdle(500);
    await db.transact((tx) => tx.keys().set("other", 1));
    const endedEarly = ended;
    resume();
    const failed = (await outcomes).filter(({ status }) => status === "rejected");
    assert.deepEqual([endedEarly, failed.length, await count()], [0, 0, 202]);
  });

  test(`${name} transactions are answered while sealing fails`, async (t) => {
    const { db, count } = await start(t);
    t.mock.method(HeadBufferSealer.prototype, "seal", () => {
      throw new CronosError("DISK_FULL", "Disk is full");
    });
    for (let n = 0; n < 100; n++) await write(db, n);
    assert.equal(await count(), 100);
  });
}

test("a cross-shard commit waits for the outbox without its locks, and ignores its failure", async (t) => {
  const series = await SeriesShards.start(t);
  const { engine, all } = series;
  const failed = latch();
  const room = () =>
    failed.opened.then(() => Promise.reject(new CronosError("IO", "Disk is gone")));
  const { mock } = t.mock.method(PointOutbox.prototype, "room", room);
  const session = engine.converse();
  t.after(() => session.close());
  let isAnswered = false;
  const commit = async (): Promise<void> => {
    await session.begin();
    for (const key of "abcdef") await session.namespace("global").keys.set(key, 1);
    session.writeSeries({ database: "db", lines: Buffer.from("m v=1 1") });
    await session.commit();
    isAnswered = true;
  };
  const committed = commit();
  await all.time.advance(1_000);
  const deleted = await all.until(engine.keys.delete(..."abcdef"));
  assert.deepEqual([deleted, isAnswered], [6, false]);
  mock.restore();
  failed.open();
  await all.until(committed);
  assert.deepEqual(await series.ask("SELECT count(v) FROM m"), ["0 1"]);
});

test("commits are answered while sealing fails on the shards that store their points", async (t) => {
  const series = await SeriesShards.start(t, { count: 2, settings: { seriesHeadBytes: 1_000 } });
  t.mock.method(HeadBufferSealer.prototype, "seal", () => {
    throw new CronosError("DISK_FULL", "Disk is full");
  });
  const session = series.engine.converse();
  t.after(() => session.close());
  const text = "x".repeat(50_000);
  const commit = async (time: number): Promise<void> => {
    const lines = hosts.map((host) => `m,host=${host} v="${text}" ${time}`).join("\n");
    await session.begin();
    session.writeSeries({ database: "db", lines: Buffer.from(lines) });
    await session.commit();
  };
  for (let time = 0; time < 14; time++) await series.all.until(commit(time), 500);
  assert.deepEqual(await series.ask("SELECT count(v) FROM m"), [`0 ${14 * hosts.length}`]);
});
