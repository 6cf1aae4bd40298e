/** A statement that changes time series keeps its place among the calls that were made with it. */
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { Database } from "../../src/engine/library/database-api.ts";
import { createLibraryDatabase } from "../../src/jobs/with-jobs.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { collectItems, latch } from "../support/library-database.ts";

const removals = [
  "DROP MEASUREMENT m",
  "DROP SERIES FROM m",
  "DELETE FROM m WHERE time < 1000s",
  "delete from m where v > 0",
  "SHOW DATABASES; DROP MEASUREMENT m",
];
const point = (v: number) => ({ measurement: "m", fields: { v }, time: 1 });
/** More than one slice encodes or stores. */
const manyPoints = Array.from({ length: 6_000 }, (_, time) => ({ ...point(1), time }));

async function start(t: TestContext, mode: string) {
  const { database: engine, remote } = await serveDatabase(t);
  const db: Database = mode === "connect()" ? remote : createLibraryDatabase(engine);
  const series = db.series("d");
  await Promise.all([series.createDatabase(), series.write([point(1)])]);
  const values = async () => {
    const results = await series.query<{ v: number }>("SELECT v FROM m");
    return results.flatMap(({ rows }) => rows.map(({ v }) => v));
  };
  /** Keeps a DELETE from deleting. */
  const pauseDeletes = () => {
    const [paused, resumed] = [latch(), latch()];
    const { points } = engine.seriesModels;
    const remove = points.delete.bind(points);
    t.mock.method(points, "delete", async (request: Parameters<typeof remove>[0]) => {
      paused.open();
      await resumed.opened;
      return remove(request);
    });
    return { paused: paused.opened, resume: resumed.open };
  };
  return { db, series, values, pauseDeletes };
}

for (const mode of ["open()", "connect()"]) {
  test(`a removal of points keeps the writes that follow it, with ${mode}`, async (t) => {
    const { db, series, values } = await start(t, mode);
    for (const [v, removal] of removals.entries()) {
      const reused = [point(v + 2)];
      const calls = Promise.all([series.query(removal), db.series("d").write(reused)]);
      reused[0] = point(-1);
      await calls;
      assert.deepEqual(await values(), [v + 2], removal);
    }
  });

  test(`a removal of points follows earlier writes and precedes reads, with ${mode}`, async (t) => {
    const { series, values } = await start(t, mode);
    for (const removal of removals) {
      for (const points of [[point(1)], manyPoints]) {
        const rows = () => series.rows("SELECT v FROM m").next();
        const calls = [series.write(points), series.query(removal), values(), rows()] as const;
        const [, , found, first] = await Promise.all(calls);
        assert.deepEqual([found, first.done], [[], true], removal);
      }
    }
  });

  test(`a write that waits copies the array of many points, but not each, with ${mode}`, async (t) => {
    const { series, values } = await start(t, mode);
    const last = point(2);
    const reads = t.mock.fn(() => 2);
    Object.defineProperty(last.fields, "v", { get: reads });
    const readsAtOnce = async (before?: Promise<unknown>): Promise<number> => {
      const reused = [...manyPoints, last];
      reads.mock.resetCalls();
      const written = series.write(reused);
      const count = reads.mock.callCount();
      reused.length = 0;
      await Promise.all([before, written]);
      return count;
    };
    const expected = await readsAtOnce();
    assert.equal(await readsAtOnce(series.query("DROP MEASUREMENT m")), expected);
    assert.equal((await values()).length, manyPoints.length);
  });

  test(`a write of point objects is not overtaken, with ${mode}`, async (t) => {
    const { series, values } = await start(t, mode);
    await Promise.all([series.write([point(2)]), series.write("m v=3 1000000")]);
    assert.deepEqual(await values(), [3]);
  });

  test(`a failed statement lets the calls after it run, with ${mode}`, async (t) => {
    const { series, values } = await start(t, mode);
    const failed = series.query("DROP SERIES FROM m WHERE time > 0");
    await Promise.all([assert.rejects(failed, /time in WHERE/), series.write([point(2)])]);
    assert.deepEqual(await values(), [2]);
  });

  test(`a long DELETE delays no later call and no other data, with ${mode}`, async (t) => {
    const { db, series, values, pauseDeletes } = await start(t, mode);
    const { paused, resume } = pauseDeletes();
    const deleted = series.query("DELETE FROM m WHERE time < 1000s");
    await Promise.all([db.series("other").createDatabase(), db.keys.set("k", "v"), paused]);
    await series.write("n v=1");
    assert.deepEqual(await values(), [1]);
    resume();
    await deleted;
  });

  test(`a call that waits behind a DELETE can be aborted, with ${mode}`, async (t) => {
    const { series, values, pauseDeletes } = await start(t, mode);
    const { paused, resume } = pauseDeletes();
    const controller = new AbortController();
    const { signal } = controller;
    const deleted = series.query("DELETE FROM m WHERE time < 1000s");
    const written = series.write([point(2)]);
    const rows = series.rows("DROP MEASUREMENT m", { signal });
    const aborted = [
      series.query("DROP MEASUREMENT m", { signal }),
      series.query("SELECT v FROM m", { signal }),
      series.query("SELECT v FROM m", { signal: AbortSignal.abort() }),
      series.promql("m", { signal }),
      series.promqlRange("m", { start: 0, end: 1, stepMs: 1, signal }),
      rows.next(),
    ].map((call) => assert.rejects(call, { code: "CLOSED", message: /interrupted/ }));
    const later = values();
    await paused;
    controller.abort();
    await Promise.all([...aborted, rows.return?.()]);
    resume();
    await Promise.all([deleted, written]);
    assert.deepEqual([await later, await values()], [[2], [2]]);
  });

  test(`a statement that is aborted behind a write is not run, with ${mode}`, async (t) => {
    const { series, values } = await start(t, mode);
    const controller = new AbortController();
    const written = series.write(manyPoints);
    const aborted = series.query("DROP DATABASE d", { signal: controller.signal });
    const later = series.query("DELETE FROM m WHERE time > 0");
    controller.abort();
    const first = await Promise.race([aborted.catch(() => "aborted"), written]);
    await Promise.all([written, later]);
    assert.deepEqual([first, await values()], ["aborted", [1]]);
  });

  test(`calls that have waited leave no listener on their signal, with ${mode}`, async (t) => {
    const { series } = await start(t, mode);
    const { signal } = new AbortController();
    const [, , , rows] = await Promise.all([
      series.query("DROP MEASUREMENT m", { signal }),
      series.write([point(2)]),
      series.query("DROP MEASUREMENT other", { signal }),
      collectItems(series.rows<{ v: number }>("SELECT v FROM m", { signal })),
    ]);
    assert.deepEqual([rows.map(({ v }) => v), getEventListeners(signal, "abort")], [[2], []]);
  });

  test(`close() lets a removal and the calls behind it finish, with ${mode}`, async (t) => {
    const { db, series } = await start(t, mode);
    const calls = [series.query("DROP SERIES FROM m"), series.write([point(2)]), db.close()];
    await assert.doesNotReject(Promise.all(calls));
  });

  test(`close() stops the workers while it waits for a DELETE, with ${mode}`, async (t) => {
    const { db, series, values, pauseDeletes } = await start(t, mode);
    const { paused, resume } = pauseDeletes();
    const worker = db.events.work({ topic: "t" }, () => {});
    const calls = Promise.all([series.query("DELETE FROM m WHERE time < 1000s"), values()]);
    await paused;
    const closed = db.close();
    await worker.done;
    resume();
    const [[, found]] = await Promise.all([calls, closed]);
    assert.deepEqual(found, []);
  });
}
