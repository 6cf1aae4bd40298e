/** A commit whose draft is outdated must not parse or encode its points in one step. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  afterDraftSlices,
  afterNextDraft,
  commitPoints,
  duringNextRefresh,
  linesOf,
  padding,
} from "../../../../test/support/drafted-points.ts";
import { EngineFixture, T0, waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { latch, openLibrary } from "../../../../test/support/library-database.ts";
import { longWrites } from "../../../../test/support/long-writes.ts";
import { SeriesShards } from "../../../../test/support/sharded-series.ts";
import { sliceCommits } from "../../../../test/support/sliced-commits.ts";
import { CronosError } from "../../../base/errors.ts";
import { PointsDraft } from "../../../models/series/drafts/points-draft.ts";
import { sleep } from "../../../ports/sleep.ts";
import { DraftedWrites } from "./drafted-writes.ts";
import { SeriesWriteService } from "./write-service.ts";

const hosts = (count: number, name = "h", time = 1) =>
  linesOf(count, (n) => `m,h=${name}${n} v=1 ${time}`);

/** Returns a function that counts how often a commit has parsed or encoded points itself. */
function countLongSteps(t: TestContext): () => number {
  const parsed = t.mock.method(SeriesWriteService.prototype, "writeIn").mock;
  const { applyTo } = PointsDraft.prototype;
  let encoded = 0;
  function countAndApply(this: PointsDraft, ...args: Parameters<typeof applyTo>) {
    if (this.encode().next().done !== true) encoded++;
    return applyTo.apply(this, args);
  }
  t.mock.method(PointsDraft.prototype, "applyTo", countAndApply);
  return () => parsed.callCount() + encoded;
}

async function start(t: TestContext) {
  const fixture = await EngineFixture.start(t);
  const db = () => fixture.engine.series("db");
  await db().createDatabase();
  const count = async () => (await db().query("SELECT count(v) FROM m"))[0]?.rows[0]?.count ?? 0;
  return {
    fixture,
    db,
    count,
    commit: (...calls: string[]) =>
      commitPoints(
        fixture.engine,
        calls.map((lines) => ({ lines })),
      ),
    outdateNextDraft: () => afterNextDraft(t, () => db().write(hosts(1, "h", 2))),
    longSteps: countLongSteps(t),
  };
}

test("a commit succeeds in slices beside a writer that keeps creating its series", async (t) => {
  const { fixture, db, count, commit, longSteps } = await start(t);
  const state = { isDone: false, written: 0 };
  const committed = commit(hosts(1000).concat("\n", "m v=1 1\n".repeat(30_000)));
  void committed.finally(() => (state.isDone = true));
  while (!state.isDone) await db().write(`m,h=h${state.written++} v=1 2`);
  await fixture.kill();
  assert.deepEqual([longSteps(), await count()], [0, 1001 + state.written]);
  assert.equal((await db().query("SHOW SERIES"))[0]?.rows.length, 1001);
});

test("series are renumbered in slices, without parsing them again", async (t) => {
  const { db, count, commit, longSteps } = await start(t);
  await db().write(hosts(1));
  const { mock } = t.mock.method(PointsDraft.prototype, "countTagValues");
  afterNextDraft(t, () => db().write(hosts(100, "other")));
  await commit(hosts(500));
  assert.deepEqual([longSteps(), mock.callCount(), await count()], [0, 1, 600]);
});

test("concurrent commits of the same new series all succeed in slices", async (t) => {
  const { count, commit, longSteps } = await start(t);
  await Promise.all([1, 2, 3, 4, 5].map((time) => commit(hosts(100 * time, "h", time))));
  assert.deepEqual([longSteps(), await count()], [0, 1500]);
});

test("during a refresh, jobs fire and are acknowledged, and a DROP waits", async (t) => {
  const { fixture, db, count, commit, outdateNextDraft, longSteps } = await start(t);
  await fixture.publishRange(0, 1, fixture.now + 100);
  const inbox = await fixture.subscribe();
  let dropped: Promise<unknown> | undefined;
  outdateNextDraft();
  duringNextRefresh(t, async () => {
    dropped = db().query("DROP MEASUREMENT m");
    await fixture.advance(200);
    assert.equal(inbox.ids.length, 1);
    await inbox.ackAll();
    assert.equal(await count(), 1);
  });
  await commit(hosts(50));
  await dropped;
  assert.deepEqual([longSteps(), await count()], [0, 0]);
});

test("writers continue if the disk refuses a refreshed commit", async (t) => {
  const { fixture, db, count, commit, outdateNextDraft } = await start(t);
  let written: Promise<unknown> | undefined;
  outdateNextDraft();
  duringNextRefresh(t, async () => {
    written = Promise.allSettled([db().write(hosts(1, "h", 2))]);
    fixture.failAppend(new CronosError("DISK_FULL", "Disk is full"));
  });
  await assert.rejects(commit(hosts(50)), /full/i);
  await written;
  await fixture.advance(1000);
  assert.equal(await count(), 1);
  await commit(hosts(50));
  assert.equal(await count(), 51);
});

test("a refreshed commit completes while the database closes", async (t) => {
  const { fixture, count, commit, outdateNextDraft, longSteps } = await start(t);
  let restarted: Promise<void> | undefined;
  outdateNextDraft();
  duringNextRefresh(t, () => {
    restarted = fixture.restart();
    return waitForIdle();
  });
  await commit(hosts(50));
  await restarted;
  assert.deepEqual([longSteps(), await count()], [0, 51]);
});

test("an exclusive transaction waits for a refresh", async (t) => {
  const { fixture, count, commit, outdateNextDraft, longSteps } = await start(t);
  const exclusive = async () => {
    const session = fixture.engine.converse();
    await session.begin(true);
    session.writeSeries({ database: "db", lines: Buffer.from(padding + hosts(60, "h", 3)) });
    await session.commit().finally(() => session.close());
  };
  let other: Promise<void> | undefined;
  outdateNextDraft();
  duringNextRefresh(t, () => {
    other = exclusive();
    return waitForIdle();
  });
  await commit(hosts(50));
  await other;
  assert.deepEqual([longSteps(), await count()], [0, 111]);
});

test("a refresh reports the first call that a new field type rejects", async (t) => {
  const { db, commit, longSteps } = await start(t);
  afterNextDraft(t, () => db().write("m v=t 1"));
  await assert.rejects(commit("n v=1 1", hosts(3), hosts(5)), /type conflict.*dropped=3/);
  assert.equal(longSteps(), 0);
});

for (const [max, message] of [
  [{ series: 600, valuesPerTag: 0 }, /max-series.*\(600\) dropped=110$/],
  [{ series: 0, valuesPerTag: 600 }, /max-values.*\(600\/600\).*"h590" dropped=110$/],
] as const) {
  test(`a commit over a limit fails in slices: ${JSON.stringify(max)}`, async (t) => {
    const { fixture, db, count, commit, longSteps } = await start(t);
    fixture.engine.seriesWrites.changeMaxima(max);
    await db().write(`${hosts(10, "other")}\n${hosts(10)}`);
    await assert.rejects(commit(hosts(300), hosts(700), hosts(800)), message);
    assert.deepEqual([longSteps(), await count()], [0, 20]);
    await commit(hosts(590));
    assert.deepEqual([longSteps(), await count()], [0, 600]);
  });
}

for (const options of [{ exclusive: true }, { tries: 1 }]) {
  test(`a commit that must not conflict is refreshed too: ${JSON.stringify(options)}`, async (t) => {
    const db = await openLibrary(t);
    const series = db.series("db");
    await series.createDatabase();
    const longSteps = countLongSteps(t);
    t.mock.method(PointsDraft.prototype, "isWithinLimits", () => false, { times: 3 });
    const { mock } = t.mock.method(DraftedWrites.prototype, "refresh");
    await db.transact(async (tx) => {
      await tx.keys().get("k");
      await tx.series("db").write(padding + hosts(50));
    }, options);
    const count = (await series.query("SELECT count(v) FROM m"))[0]?.rows[0]?.count;
    assert.deepEqual([longSteps(), mock.callCount(), count], [0, 1, 50]);
  });
}

for (const [data, prepare] of Object.entries(longWrites)) {
  test(`last tries with many points beside a long write of ${data} do not conflict with later writes`, async (t) => {
    const db = await openLibrary(t);
    const series = db.series("db");
    await series.createDatabase();
    const longSteps = countLongSteps(t);
    const startLong = await prepare(db);
    const paused = latch();
    const write = paused.opened.then(() => db.keys.set("k", "other"));
    afterDraftSlices(t, () => (paused.open(), waitForIdle()));
    const long = startLong();
    const copy = (name: string) =>
      db.transact(
        async (tx) => {
          await tx.keys().set(name, String(await tx.keys().get("k")));
          await tx.series("db").write(padding + hosts(50, name));
        },
        { tries: 1 },
      );
    await Promise.all([copy("a"), copy("b")]);
    paused.open();
    await Promise.all([long, write]);
    const count = (await series.query("SELECT count(v) FROM m"))[0]?.rows[0]?.count;
    assert.deepEqual([count, String(await db.keys.get("k"))], [100, "other"]);
    // The second commit always begins beside the first, which is a large one.
    assert.equal(longSteps(), data === "documents" ? 2 : 1);
  });
}

test("last tries that begin during a refresh do not conflict with delayed writes", async (t) => {
  const db = await openLibrary(t);
  const series = db.series("db");
  await series.createDatabase();
  const append = (text: string) =>
    db.transact(async (tx) => tx.keys().set("k", `${String(await tx.keys().get("k"))}${text}`), {
      tries: 1,
    });
  const [drafted, refreshing] = [latch(), latch()];
  const outdated = drafted.opened.then(() => series.write(hosts(1, "h", 2)));
  const others = refreshing.opened.then(() =>
    Promise.all([append("b"), db.keys.set("k", "a"), append("c")]),
  );
  afterNextDraft(t, () => (drafted.open(), outdated));
  duringNextRefresh(t, () => (refreshing.open(), waitForIdle()));
  const committed = db.transact(async (tx) => tx.series("db").write(padding + hosts(50)));
  await Promise.all([committed, others]);
  assert.equal(String(await db.keys.get("k")), "abc");
});

test("a commit whose points expire after its draft fails in slices", async (t) => {
  const { fixture, db, commit, longSteps } = await start(t);
  await db().query("CREATE RETENTION POLICY p ON db DURATION 1h REPLICATION 1 DEFAULT");
  afterNextDraft(t, () => fixture.advance(2000));
  const lines = linesOf(5, (n) => `m v=1 ${T0 - 3_599_000 + 1000 * n}000000`);
  await assert.rejects(commit(lines), /beyond retention.*dropped=1/);
  assert.equal(longSteps(), 0);
});

for (const order of ["before", "after"]) {
  test(`points ${order} sliced calls on events are refreshed with them`, async (t) => {
    const db = await openLibrary(t);
    const series = db.series("db");
    await series.createDatabase();
    const [commits, longSteps] = [sliceCommits(t), countLongSteps(t)];
    const [drafted, paused] = [latch(), latch()];
    const first = drafted.opened.then(() => series.write("m,h=h0 v=1 2"));
    const second = paused.opened.then(() => series.write("m,h=h1 v=1 2"));
    afterNextDraft(t, () => (drafted.open(), first));
    void commits.afterSlice(1, () => (paused.open(), second));
    await db.transact(async (tx) => {
      if (order === "before") await tx.series("db").write(padding + hosts(50));
      for (const id of "ab") {
        await tx.events.publish({ topic: "t", id, payload: "1", in: 1000 });
        await tx.events.cancel({ topic: "t", prefix: "old" });
      }
      if (order === "after") await tx.series("db").write(padding + hosts(50));
    });
    const count = (await series.query("SELECT count(v) FROM m"))[0]?.rows[0]?.count;
    assert.deepEqual([longSteps(), commits.attempts, commits.adopted, count], [0, 1, 1, 52]);
  });
}

test("cross-shard commits wait for a slow refresh, and for each other", async (t) => {
  const series = await SeriesShards.start(t);
  const { engine, all } = series;
  const longSteps = countLongSteps(t);
  const commit = async (names: string, lines: string) => {
    const session = engine.converse();
    await session.begin();
    for (const key of names) await session.namespace("global").keys.set(key, 1);
    session.writeSeries({ database: "db", lines: Buffer.from(padding + lines) });
    await session.commit().finally(() => session.close());
  };
  let other: Promise<void> | undefined;
  afterNextDraft(t, () => series.post(hosts(1, "h", 2), "ns"));
  duringNextRefresh(t, () => {
    other = commit("uvwxyz", hosts(20, "h", 3));
    return sleep(engine.seriesModels.clock, 3000);
  });
  await all.until(commit("abcdef", hosts(10)), 100);
  await all.until(Promise.resolve(other), 100);
  assert.deepEqual([longSteps(), await series.ask("SELECT count(v) FROM m")], [0, ["0 31"]]);
});
