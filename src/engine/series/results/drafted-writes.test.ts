import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  afterNextDraft,
  commitPoints,
  linesOf,
  padding,
  watchDrafts,
} from "../../../../test/support/drafted-points.ts";
import { EngineFixture, T0, waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { latch, openLibrary } from "../../../../test/support/library-database.ts";
import { SeriesShards } from "../../../../test/support/sharded-series.ts";
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { PointsDraft } from "../../../models/series/drafts/points-draft.ts";
import { TagValueBlockReader } from "../../../models/series/index/tag-value-block.ts";
import { HeadBuffer } from "../../../models/series/points/head-buffer.ts";
import { sleep } from "../../../ports/sleep.ts";
import { LongWriteTracker } from "../../../shard/long-writes.ts";
import { Shard } from "../../../shard/shard.ts";
import type { Transaction } from "../../../shard/transaction.ts";
import { DraftedWrites } from "./drafted-writes.ts";

const hosts = (count: number, name = "h") =>
  linesOf(count, (n) => `m,h=${name}${n},r=r${n % 3} v=${n} 1`);

async function start(t: TestContext) {
  const fixture = await EngineFixture.start(t);
  const db = () => fixture.engine.series("db");
  await db().createDatabase();
  const value = async (text: string) =>
    Number(Object.values((await db().query(text))[0]?.rows[0] ?? {}).at(-1));
  return {
    fixture,
    db,
    value,
    count: (where = "") => value(`SELECT count(v) FROM m ${where}`),
    commit: (lines: string) => commitPoints(fixture.engine, [{ lines }]),
    state: () => db().query("SHOW MEASUREMENTS; SHOW SERIES; SHOW FIELD KEYS; SELECT * FROM m"),
    applied: watchDrafts(t),
  };
}

test("an exclusive transaction drafts its points too", async (t) => {
  const { fixture, count, applied } = await start(t);
  const session = fixture.engine.converse();
  await session.begin(true);
  session.writeSeries({ database: "db", lines: Buffer.from(hosts(9000)) });
  await session.commit().finally(() => session.close());
  assert.deepEqual([applied(), await count()], [[true], 9000]);
});

test("new series are renumbered if others create series before the commit", async (t) => {
  const { fixture, db, value, count, commit, applied } = await start(t);
  await db().write(hosts(10));
  afterNextDraft(t, () => db().write(hosts(500, "other")));
  await commit(hosts(6000));
  assert.deepEqual(applied(), [true]);
  for (let round = 0; round < 2; round++) {
    assert.deepEqual([await count(), await count("WHERE r = 'r2'")], [6500, 2166]);
    for (const n of [9, 10, 999, 2500, 5999])
      assert.equal(await value(`SELECT v FROM m WHERE h = 'h${n}'`), n);
    const lines = Buffer.from(hosts(6000).replaceAll(" v=", " w="));
    assert.equal((await fixture.engine.seriesWrites.write({ database: "db", lines })).newSeries, 0);
    await fixture.kill();
  }
});

for (const [name, total] of [
  ["h", 50],
  ["other", 70],
] as const) {
  test(`two drafts never create a series twice: ${name}`, async (t) => {
    const { db, count, commit, applied } = await start(t);
    await db().write(hosts(1));
    afterNextDraft(t, () => commit(hosts(20, name)));
    await commit(hosts(50));
    assert.deepEqual([await count(), ...applied()], [total, true, true]);
  });
}

test("a measurement that is dropped between two slices causes a new draft", async (t) => {
  const { fixture, db, count, commit, applied } = await start(t);
  await db().write(hosts(20));
  const committed = commit(linesOf(100_000, (n) => `m,h=h${n % 3},r=r${n % 3} v=1 ${n % 30}`));
  await waitForIdle(2);
  assert.equal(fixture.engine.seriesModels.index.observers.size, 1);
  await Promise.all([db().query("DROP MEASUREMENT m"), committed]);
  await db().write(hosts(3));
  assert.deepEqual([await count(), ...applied()], [32, true]);
});

test("a draft finds cached series without the index, even if their keys have escapes", async (t) => {
  const { fixture, db, count, commit } = await start(t);
  await db().write(hosts(20, "a\\ "));
  const { mock } = t.mock.method(fixture.engine.seriesModels.index, "lookUp");
  await commit(hosts(20, "a\\ "));
  assert.deepEqual([mock.callCount(), await count()], [0, 20]);
});

test("a measurement that is renamed and back during a draft gets only its own points", async (t) => {
  const { fixture, db, value } = await start(t);
  const { mock } = t.mock.method(Shard.prototype, "run");
  await db().write(hosts(2));
  const shard = mock.calls[0]?.this as Shard;
  const { catalog } = fixture.engine.seriesModels;
  const measurement = must(catalog.measurement(catalog.requireDatabase("db"), "m"));
  const names = ["m", "m", "n", "m"];
  const { add } = PointsDraft.prototype;
  function renameAndAdd(this: PointsDraft, ...args: Parameters<typeof add>) {
    shard.run((tx) => catalog.renameMeasurement(tx, measurement, names.shift() ?? "m"));
    return add.apply(this, args);
  }
  t.mock.method(PointsDraft.prototype, "add", renameAndAdd);
  await commitPoints(fixture.engine, [
    { lines: "m,h=h0,r=r0 v=0 1" },
    { lines: "n,h=h0,r=r0 v=10 2", precision: "s" },
    { lines: "n,h=h1,r=r1 v=20 3" },
  ]);
  await db().write("m,h=h0,r=r0 v=0 1\nn,h=h1,r=r1 v=30 4");
  assert.deepEqual(
    [await value("SELECT sum(v) FROM m"), await value("SELECT sum(v) FROM n")],
    [1, 60],
  );
});

test("only the first large drafts append their points twice", async (t) => {
  const { commit } = await start(t);
  await commit("m v=1 1\n".repeat(45_000));
  const { mock } = t.mock.method(HeadBuffer.prototype, "append");
  await commit("m v=1 1\n".repeat(10_000));
  assert.equal(mock.callCount(), 2);
});

test("a draft can be applied again after its operation was undone", async (t) => {
  const { count, commit, applied } = await start(t);
  const { applyTo } = DraftedWrites.prototype;
  function twice(this: DraftedWrites, tx: Transaction): boolean {
    const undone = () => {
      applyTo.call(this, tx);
      throw new Error("undone");
    };
    assert.throws(() => tx.savepoint(undone), /undone/);
    return applyTo.call(this, tx);
  }
  t.mock.method(DraftedWrites.prototype, "applyTo", twice, { times: 1 });
  await commit(hosts(50));
  assert.deepEqual([await count(), ...applied()], [50, true, true]);
});

const refusals: Record<string, readonly [RegExp, (fixture: EngineFixture) => unknown]> = {
  "a quota": [
    /max-series/,
    ({ engine }) => engine.limits.set({ kind: "databases", name: "db" }, { series: 49 }),
  ],
  "a limit on tag values": [
    /max-values/,
    ({ engine }) => engine.seriesWrites.changeMaxima({ series: 0, valuesPerTag: 9 }),
  ],
  "a full disk": [
    /full/i,
    (fixture) => fixture.failAppend(new CronosError("DISK_FULL", "Disk is full")),
  ],
  retention: [/beyond retention/, (fixture) => fixture.advance(2000)],
};

for (const [name, [error, refuse]] of Object.entries(refusals)) {
  test(`nothing of a draft is visible before or after its refusal by ${name}`, async (t) => {
    const { fixture, db, commit, state } = await start(t);
    await db().query("CREATE RETENTION POLICY p ON db DURATION 1h REPLICATION 1 DEFAULT");
    const before = await state();
    afterNextDraft(t, async () => {
      assert.deepEqual(await state(), before);
      await refuse(fixture);
    });
    await assert.rejects(commit(linesOf(50, (n) => `m,h=${n} v=1 ${T0 - 3_599_000}000000`)), error);
    await fixture.advance(1000);
    assert.deepEqual(await state(), before);
    await fixture.kill();
    assert.deepEqual(await state(), before);
  });
}

test("drafted series count toward the limit of later writes", async (t) => {
  const { fixture, db, commit, applied } = await start(t);
  fixture.engine.seriesWrites.changeMaxima({ series: 50, valuesPerTag: 0 });
  await db().write(hosts(1));
  await commit(hosts(50));
  assert.deepEqual(applied(), [true]);
  await assert.rejects(db().write(hosts(51)), /max-series/);
});

for (const others of [0, 5]) {
  test(`a draft counts its tag values, of which others add ${others}`, async (t) => {
    const { fixture, db, commit, applied } = await start(t);
    fixture.engine.seriesWrites.changeMaxima({ series: 0, valuesPerTag: 50 });
    await db().write(hosts(20));
    afterNextDraft(t, () => db().write(linesOf(others, (n) => `m,h=h${20 + n} v=1 1`)));
    await commit(`${hosts(45)}\n${hosts(45).replaceAll(",r=", ",s=")}`);
    await db().write(hosts(50));
    await assert.rejects(db().write(hosts(51)), /max-values/);
    await assert.rejects(commit(hosts(51)), /max-values/);
    assert.deepEqual(applied(), [true, true]);
  });
}

test("a draft reports the first rejected call, and the commit parses nothing", async (t) => {
  const { fixture, state } = await start(t);
  const before = await state();
  const { mock } = t.mock.method(fixture.engine.seriesWrites, "writeIn");
  const writes = [hosts(5), `m v=t 1\n${hosts(300)}\nm v=f 2\nbad`, "worse"].map((lines) => ({
    lines,
  }));
  await assert.rejects(commitPoints(fixture.engine, writes), {
    message: /field type conflict.*dropped=2/,
    details: { stored: 0, dropped: 2, unreadable: 1 },
  });
  assert.deepEqual([mock.callCount(), await state()], [0, before]);
  assert.equal(fixture.engine.seriesModels.index.observers.size, 0);
});

test("a line that a draft has rejected is stored if it is valid at the commit", async (t) => {
  const { db, count, commit } = await start(t);
  await db().write("m v=t 1");
  afterNextDraft(t, () => db().query("DROP MEASUREMENT m"));
  await commit(hosts(5));
  assert.equal(await count(), 5);
});

test("the limit on tag values does not read all series of a known value", async (t) => {
  const { fixture, db } = await start(t);
  fixture.engine.seriesWrites.changeMaxima({ series: 0, valuesPerTag: 50 });
  for (const name of "ab") await db().write(hosts(3, name));
  const { mock } = t.mock.method(TagValueBlockReader.prototype, "copyIds");
  await db().write("m,r=r0 v=1 1");
  assert.equal(mock.callCount(), 1);
});

test("the limit on tag values needs few lookups, and follows drafts and removals", async (t) => {
  const { fixture, db, commit } = await start(t);
  fixture.engine.seriesWrites.changeMaxima({ series: 0, valuesPerTag: 1000 });
  const { mock } = t.mock.method(fixture.engine.seriesModels.index, "hasTagValue");
  const write = (count: number, tag: string) =>
    db().write(hosts(count).replaceAll(",r=", `,${tag}=`));
  await write(900, "a");
  await write(950, "b");
  assert.ok(mock.callCount() < 600, `${mock.callCount()} lookups`);
  await commit(hosts(1000));
  await write(1000, "c");
  await assert.rejects(write(1001, "c"), /max-values.*dropped=1$/);
  await db().query("DROP SERIES WHERE h = 'h0'");
  await db().write("m,h=other v=1 1");
  await assert.rejects(write(1000, "d"), /value="h0" dropped=1$/);
});

test("a conflict leaves no field type, and the retry has its own draft", async (t) => {
  const db = await openLibrary(t);
  await db.series("db").createDatabase();
  const applied = watchDrafts(t);
  const drafted = latch();
  const written = drafted.opened.then(() => db.keys.set("k", "true"));
  afterNextDraft(t, async () => {
    drafted.open();
    await written;
  });
  await db.transact(async (tx) => {
    await tx.series("db").write(`${padding}m v=${String((await tx.keys().get("k")) ?? 1)} 1`);
  });
  assert.match(JSON.stringify(await db.series("db").query("SHOW FIELD KEYS")), /boolean/);
  assert.deepEqual(applied(), [true]);
});

for (const isProtected of [true, false]) {
  test(`a draft does not make the last try conflict; protected: ${isProtected}`, async (t) => {
    const db = await openLibrary(t);
    await db.series("db").createDatabase();
    const applied = watchDrafts(t);
    if (!isProtected) t.mock.getter(LongWriteTracker.prototype, "mayCauseConflicts", () => true);
    const read = latch();
    const written = read.opened.then(() => waitForIdle(1)).then(() => db.keys.set("k", 1));
    const committed = db.transact(
      async (tx) => {
        await tx.keys().get("k");
        read.open();
        await tx.series("db").write("m v=1 1\n".repeat(40_000));
      },
      { tries: 1 },
    );
    await Promise.all([committed, written]);
    assert.deepEqual(applied(), isProtected ? [true] : []);
  });
}

test("drafted points reach their shards", async (t) => {
  const series = await SeriesShards.start(t);
  const applied = watchDrafts(t);
  await series.write(hosts(5), "ns");
  afterNextDraft(t, () => series.post(hosts(10, "other")));
  await series.all.until(commitPoints(series.engine, [{ lines: hosts(100) }]));
  assert.deepEqual(await series.ask("SELECT count(v), sum(v) FROM m"), ["0 110 4995"]);
  assert.deepEqual(applied(), [true]);
});

test("shards that have prepared wait for a slow draft", async (t) => {
  const series = await SeriesShards.start(t);
  const { engine, all } = series;
  const applied = watchDrafts(t);
  afterNextDraft(t, () => sleep(engine.seriesModels.clock, 12_000));
  const commit = async () => {
    const session = engine.converse();
    await session.begin();
    for (const key of "abcdef") await session.namespace("global").keys.set(key, 1);
    session.writeSeries({ database: "db", lines: Buffer.from(padding + hosts(10)) });
    await session.commit().finally(() => session.close());
  };
  await all.until(commit(), 100);
  assert.deepEqual(await series.ask("SELECT count(v) FROM m"), ["0 10"]);
  assert.deepEqual(applied(), [true]);
});

test("a stream gets each drafted point once, with the tags of its renumbered series", async (t) => {
  const { db, commit, applied } = await start(t);
  await db().write(hosts(5));
  const stream = await db().stream("SELECT v, h FROM m WHERE h =~ /^h/");
  afterNextDraft(t, () => db().write(hosts(20, "other")));
  await commit(hosts(50));
  await db().write("m,h=h50 v=50 2");
  const seen: string[] = [];
  for await (const item of stream) {
    assert.ok("rows" in item);
    seen.push(...item.rows.map(({ h, v }) => `${String(h)} ${String(v)}`));
    if (seen.includes("h50 50")) break;
  }
  const expected = Array.from({ length: 51 }, (_, n) => `h${n} ${n}`);
  assert.deepEqual([seen.toSorted(), applied()], [expected.toSorted(), [true]]);
});
