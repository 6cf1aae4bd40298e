import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import {
  busyFor,
  dayMs,
  openLibrary,
  ignoreFailures,
} from "../../../../test/support/library-database.ts";

const safely = { replace: "unless-running" } as const;
const edit = (payload: string) => ({ topic: "t", id: "a", in: 10, payload });

for (const fails of [false, true]) {
  test(`the last successor follows an attempt that ${fails ? "fails" : "succeeds"}`, async (t) => {
    const db = await openLibrary(t);
    const start = db.clock.now();
    const runs: string[] = [];
    db.events.work(
      { topic: "t", concurrency: 8, ...ignoreFailures },
      async ({ payload, signal }) => {
        await busyFor(db, 1000);
        runs.push(`${payload} until ${db.clock.now() - start}, aborted: ${signal.aborted}`);
        if (fails && runs.length === 1) throw new Error("No");
      },
    );
    for (const text of ["one", "two", "three"]) {
      assert.equal((await db.events.publish(edit(text), safely)).at, db.clock.now() + 10);
      await db.clock.advance(100);
    }
    await db.clock.advance(dayMs);
    assert.deepEqual(runs, ["one until 1010, aborted: false", "three until 2010, aborted: false"]);
  });
}

test("a successor is released after a crash", async (t) => {
  const fixture = await EngineFixture.start(t);
  await fixture.engine.events.publish(edit("one"));
  await fixture.subscribe({ topic: "t", group: "workers" });
  await fixture.advance(10);
  assert.equal((await fixture.engine.events.publish(edit("two"), safely)).replaced, undefined);
  await fixture.kill();
  await fixture.advance(60_000);
  const runs: string[] = [];
  fixture.engine.events.work({ topic: "t" }, ({ payload }) => runs.push(String(payload)));
  await fixture.advance(60_000);
  assert.deepEqual(runs, ["two"]);
});

test("a successor whose first publish was undone does not replace itself", async (t) => {
  const db = await openLibrary(t);
  const runs: string[] = [];
  db.events.work({ topic: "t" }, async ({ payload }) => {
    runs.push(String(payload));
    await busyFor(db, 1000);
  });
  await db.events.publish(edit("one"));
  await db.clock.advance(100);
  const undone = db.transact((tx) => {
    tx.events.publish(edit("two"), safely);
    throw new Error("No");
  });
  await assert.rejects(undone, /No/);
  await db.events.publish(edit("two"), safely);
  await db.clock.advance(dayMs);
  assert.deepEqual(runs, ["one", "two"]);
});
