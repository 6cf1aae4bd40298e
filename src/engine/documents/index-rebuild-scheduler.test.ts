import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import { indexEntryPrefix, rowRangeOfPrefix } from "../../models/documents/rows.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { FollowerLogApplier } from "../../shard/follower.ts";
import { openReplica } from "../../shard/replica.ts";
import { openMemoryTree } from "../../store/memory/memory-tree.ts";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import { hasMongoCode, numberedDocuments } from "../../../test/support/documents-database.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { EngineFixture, waitForIdle } from "../../../test/support/engine-fixture.ts";
import { makeIndexesStale, removeCollatedIdIndexes } from "../../../test/support/stale-indexes.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { Engine } from "../engine.ts";
import { noMetrics } from "../common/metrics.ts";
import { resolveEngineSettings } from "../common/settings.ts";
import type { IndexRequest } from "./documents-api.ts";

const collation = { locale: "en", strength: 2 };
const byName = { key: documentOf({ name: 1 }), collation: documentOf(collation) };
const unique = { ...byName, isUnique: true };
const bucket = "b";
/** These are too many documents for a write to index synchronously. */
const LARGE = 800;

interface Stale {
  readonly count: number;
  readonly indexes: readonly IndexRequest[];
  readonly more?: readonly Record<string, unknown>[];
  readonly changes?: Parameters<typeof makeIndexesStale>[1];
}

/** Returns a running database with stale indexes, which it detects at its next start. */
async function staleDatabase(t: TestContext, { count, indexes, more = [], changes }: Stale) {
  const fixture = await EngineFixture.start(t, { clock: (start) => new TickingClock(start) });
  const { documents } = fixture.engine;
  const session = fixture.engine.openSession();
  await documents.createIndexes(session.context, bucket, indexes);
  const rows = [...numberedDocuments(count, (id) => ({ name: `name ${id}` })), ...more];
  await documents.insert(session.context, { bucket, documents: rows.map(encodeObject) });
  await makeIndexesStale(session, changes);
  const list = () =>
    fixture.engine.documents.listIndexes(fixture.engine.openSession().context, bucket);
  return {
    fixture,
    list,
    rows: () => fixture.engine.bucket(bucket),
    async rebuilt(): Promise<void> {
      do await waitForIdle();
      while (fixture.engine.documents.counts().indexBuilds > 0);
      checkDocumentRows(fixture.engine.openSession().view());
    },
  };
}

test("a rebuild resumes after each crash, and queries stay correct throughout", async (t) => {
  const stale = { count: 1_200, indexes: [unique] };
  const { fixture, list, rows, rebuilt } = await staleDatabase(t, stale);
  let crashes = 0;
  while (list()[0]?.state !== "ready") {
    assert.equal(await rows().count({ name: "NAME 1199" }, { collation, hint: "name_1" }), 1);
    assert.equal(await rows().count({ name: "NAME 0" }, { collation }), 1);
    assert.ok(++crashes < 300, "The rebuild makes no progress");
    await (crashes % 4 === 0 ? fixture.restart() : fixture.kill());
  }
  assert.ok(crashes > 3);
  await rebuilt();
  assert.equal(await rows().count({ name: "NAME 1199" }, { collation }), 1);
});

test("a rebuild leaves indexes without a collation alone, and is not reported to change feeds", async (t) => {
  const indexes = [
    { key: documentOf({ name: 1 }), name: "plain" },
    { ...byName, isHidden: true },
  ];
  const { fixture, list, rebuilt } = await staleDatabase(t, { count: LARGE, indexes });
  fixture.engine.documents.watch(fixture.engine.openSession().context, { bucket }).close();
  await waitForIdle();
  const from = logIndex((await fixture.engine.stats()).logHeadIndex + 1);
  await fixture.restart();
  assert.deepEqual(
    list().map(({ state }) => state),
    ["ready", "building"],
  );
  await rebuilt();
  const [plain, hidden] = list().map(({ id }) => rowRangeOfPrefix(indexEntryPrefix(id)).start);
  let written = "";
  for await (const { body } of fixture.log.read(from)) {
    written += Buffer.from(body).toString("latin1");
  }
  assert.deepEqual(
    [hidden, plain].map((head) => written.includes(`${head}\x15`)),
    [true, false],
  );
  assert.ok(!written.includes("createIndexes"));
  assert.equal(list()[1]?.isHidden, true);
});

test("a hint of a partial index finds only its documents while it is rebuilt", async (t) => {
  const indexes = [{ ...byName, partialFilter: documentOf({ name: "NAME 7" }) }];
  const { fixture, list, rows } = await staleDatabase(t, { count: LARGE, indexes });
  const hint = "name_1";
  assert.equal(await rows().count({}, { hint }), 1);
  assert.equal(await rows().count({ _id: { $gte: 0 } }, { hint }), 1);
  assert.deepEqual(await rows().find({}, { hint }).toArray(), [{ _id: 7, name: "name 7" }]);
  assert.equal(await rows().deleteMany({}, { hint }), 1);
  assert.equal(list()[0]?.state, "building");
  await fixture.stop();
});

test("writes wait until a unique index can detect duplicates again", async (t) => {
  const database = await staleDatabase(t, { count: LARGE, indexes: [unique] });
  const { fixture, rows } = database;
  await fixture.restart();
  const last = `NAME ${LARGE - 1}`;
  // These two writes add no index key.
  assert.equal((await rows().updateOne({ _id: 700 }, { $set: { age: 1 } })).modified, 1);
  assert.equal(await rows().deleteOne({ _id: 701 }), 1);
  const atomic = fixture.engine.transact((tx) => tx.bucket(bucket).insert({ name: last }));
  await assert.rejects(atomic, { code: "OVERLOADED", message: /'name_1' is being rebuilt/ });
  await Promise.all([
    assert.rejects(rows().insert({ name: last }), hasMongoCode(11000)),
    assert.rejects(rows().updateOne({ _id: 0 }, { $set: { name: last } }), hasMongoCode(11000)),
    assert.rejects(rows().updateMany({ _id: 1 }, { $set: { name: last } }), hasMongoCode(11000)),
    assert.rejects(
      rows().findOneAndUpdate({ _id: 2 }, { $set: { name: last } }),
      hasMongoCode(11000),
    ),
    rows().insert({ name: "NAME 701" }),
  ]);
  await database.rebuilt();
  assert.equal(database.list()[0]?.error, undefined);
});

test("a write stops waiting for a rebuild on a timeout or when the database closes", async (t) => {
  const { fixture, rows } = await staleDatabase(t, { count: 3 * LARGE, indexes: [unique] });
  await fixture.restart();
  const limited = rows().updateOne({ _id: 0 }, { $set: { name: "x" } }, { maxTimeMs: 1_000 });
  const refused = assert.rejects(limited, { code: "OVERLOADED" });
  const closed = assert.rejects(rows().insert({ name: "y" }), { code: "CLOSED" });
  await waitForIdle();
  await fixture.advance(1_000);
  await refused;
  await fixture.stop();
  await closed;
});

test("a transaction completes the unique index of a small bucket itself", async (t) => {
  const { fixture, list, rebuilt } = await staleDatabase(t, { count: 400, indexes: [unique] });
  await fixture.restart();
  assert.equal(list()[0]?.state, "building");
  const { engine } = fixture;
  const insert = (name: string) => engine.transact((tx) => tx.bucket(bucket).insert({ name }));
  await assert.rejects(insert("NAME 399"), hasMongoCode(11000));
  await insert("name 400");
  await rebuilt();
});

test("old duplicates are kept and reported until deleted, and new ones are rejected", async (t) => {
  const more = ["Name 1", "NAME 2"].map((name) => ({ _id: name, name }));
  const stale = { count: 50, indexes: [byName], more, changes: { unique: true } };
  const { fixture, list, rows, rebuilt } = await staleDatabase(t, stale);
  const reopened = async (): Promise<string | undefined> => {
    await fixture.restart();
    await rebuilt();
    assert.deepEqual([list()[0]?.state, list()[0]?.isUnique], ["ready", true]);
    return list()[0]?.error;
  };
  const makeUnique = async (): Promise<void> => {
    const { engine } = fixture;
    const session = engine.openSession();
    await engine.documents.changeIndex(session.context, bucket, {
      index: "name_1",
      isUnique: true,
    });
    await session.settled();
  };
  assert.match(String(await reopened()), /^E11000 .* dup key: \{ name: "Name 1" \}$/);
  assert.equal(await rows().count({ name: "name 1" }, { collation }), 2);
  await assert.rejects(rows().insert({ name: "nAME 1" }), hasMongoCode(11000));
  await rows().updateOne({ _id: "Name 1" }, { $set: { age: 1 } });
  await rows().createIndex({ name: 1 }, { unique: true, collation });
  await assert.rejects(makeUnique(), hasMongoCode(359));
  await rows().deleteOne({ _id: "Name 1" });
  assert.match(String(await reopened()), /"NAME 2"/);
  await rows().deleteOne({ _id: "NAME 2" });
  await makeUnique();
  assert.equal(list()[0]?.error, undefined);
});

test("a rebuild resumes when the log can be written again", async (t) => {
  const { fixture, rebuilt } = await staleDatabase(t, { count: 100, indexes: [unique] });
  await fixture.stop();
  fixture.failAppend(new CronosError("IO", "Disk is gone"));
  await fixture.kill();
  for (let second = 0; second < 3; second++) await fixture.advance(1_000);
  await rebuilt();
});

test("a new index that another version had begun starts again, and can still fail", async (t) => {
  const changes = { state: "building", unique: true };
  const stale = { count: 50, indexes: [byName], more: [{ name: "NAME 1" }], changes };
  const { fixture, list, rebuilt } = await staleDatabase(t, stale);
  await fixture.restart();
  await rebuilt();
  assert.equal(list()[0]?.state, "failed");
});

test("a follower neither uses nor rebuilds a stale index: its leader does", async (t) => {
  const { fixture, rebuilt } = await staleDatabase(t, { count: 100, indexes: [byName] });
  const clock = new SimulatedClock();
  const base = openMemoryTree();
  const rows = new FollowerLogApplier({ replica: openReplica(base, 10_000), clock });
  const catchUp = async (each: () => Promise<void>): Promise<void> => {
    for await (const record of fixture.log.read(logIndex(rows.index + 1))) {
      await rows.backpressure();
      rows.apply(record);
      await each();
    }
  };
  await catchUp(async () => {});
  const parts = {
    random: new SeededRandom(1),
    settings: resolveEngineSettings({}),
    metrics: noMetrics,
  };
  const follower = Engine.follow({ ...parts, rows, base, clock, warn: assert.fail });
  const check = async (): Promise<void> => {
    // A follower shows new records only after a pause.
    await clock.advance(100);
    follower.refresh();
    assert.equal(await follower.bucket(bucket).count({ name: "NAME 99" }, { collation }), 1);
  };
  await check();
  assert.equal(follower.documents.counts().indexBuilds, 0);
  await fixture.restart();
  await rebuilt();
  await catchUp(check);
  checkDocumentRows(follower.openSession().view());
  await follower.close();
});

test("a bucket of 0.2.0 gets its index on ids at a full quota, and keeps its duplicates", async (t) => {
  const fixture = await EngineFixture.start(t, { clock: (start) => new TickingClock(start) });
  const rows = () => fixture.engine.bucket(bucket);
  const session = fixture.engine.openSession();
  fixture.engine.documents.createBucket(session.context, bucket, { collation: byName.collation });
  session.write(removeCollatedIdIndexes);
  const ids = ["ann", "ANN", ...Array.from({ length: LARGE }, (_, at) => `id ${at}`)];
  await rows().insertMany(ids.map((_id) => ({ _id })));
  const quota = { kind: "namespaces", name: "global" } as const;
  await fixture.engine.limits.set(quota, { storageBytes: 100 });
  await fixture.restart();
  await fixture.engine.limits.remove(quota);
  await assert.rejects(rows().insert({ _id: `ID ${LARGE - 1}` }), hasMongoCode(11_000));
  do await waitForIdle();
  while (fixture.engine.documents.counts().indexBuilds > 0);
  await waitForIdle();
  assert.match(fixture.warnings.join(), /Unique index '_id_' of global\.b has documents/);
  assert.deepEqual([await rows().count({}), await rows().count({ _id: "Ann" })], [ids.length, 2]);
  await rows().deleteMany({ _id: "ANN" }, { collation: { locale: "simple" } });
  assert.deepEqual(await rows().findOne({ _id: "Ann" }), { _id: "ann" });
  checkDocumentRows(fixture.engine.openSession().view());
});
