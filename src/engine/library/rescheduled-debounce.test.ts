import assert from "node:assert/strict";
import { test } from "node:test";
import { spyOnAppliedDrafts } from "../../../test/support/applied-drafts.ts";
import { EngineFixture } from "../../../test/support/engine-fixture.ts";
import { busyFor, dayMs, openLibrary } from "../../../test/support/library-database.ts";
import { WAITING_REPLACEMENT_DUE_TIME } from "../../models/events/topics/successors.ts";

type Database = Awaited<ReturnType<typeof openLibrary>>;

const topic = "t";
const safely = { replace: "unless-running" } as const;
const edit = (payload: string) => ({ topic, id: "a", payload, meta: { version: payload } });
const others = Array.from({ length: 1500 }, (_, n) => `other-${n}`);

/** Each function returns the number of moved events, unless its transaction is asynchronous. */
const reschedules: Record<string, (db: Database, at: number) => Promise<unknown>> = {
  "by id": (db, at) => db.events.reschedule({ topic, ids: ["a"] }, at),
  "by tag": (db, at) => db.events.reschedule({ topic, meta: { version: "new" } }, at),
  twice: async (db, at) => {
    await db.events.reschedule({ topic, ids: ["a"] }, at + dayMs);
    return db.events.reschedule({ topic, ids: ["a"] }, at);
  },
  "in a transaction": (db, at) =>
    db.transact((tx) => tx.events.reschedule({ topic, ids: ["a"] }, at)),
  "in a draft": (db, at) =>
    db.transact(async (tx) => tx.events.reschedule({ topic, ids: ["a", ...others] }, at)),
  "with a time for each id": (db, at) =>
    db.transact(async (tx) => {
      for (const [n, id] of ["a", ...others].entries())
        await tx.events.reschedule({ topic, ids: [id] }, id === "a" ? at : at + dayMs + n);
    }),
};

for (const [name, reschedule] of Object.entries(reschedules)) {
  for (const delay of [0, 5000]) {
    test(`a replacement that is moved by ${delay} ms still waits: ${name}`, async (t) => {
      const db = await openLibrary(t);
      const start = db.clock.now();
      const runs: string[] = [];
      db.events.work({ topic, concurrency: 8 }, async (event) => {
        if (event.id !== "a") return;
        await busyFor(db, 1000);
        runs.push(`${event.payload} until ${db.clock.now() - start}, ${event.signal.aborted}`);
        await event.ack({ result: String(event.payload) });
      });
      await db.events.publish(edit("old"), safely);
      await db.clock.advance(100);
      await db.events.publish({ ...edit("new"), in: 60_000 }, safely);
      if (/draft|each/.test(name))
        await db.events.publishBatch(others.map((id) => ({ topic, id, in: dayMs, payload: "x" })));
      const drafts = spyOnAppliedDrafts(t).mock;
      const moved = await reschedule(db, start + delay);
      await db.clock.advance(120_000);

      const end = Math.max(delay, 1000) + 1000;
      assert.deepEqual(runs, ["old until 1000, false", `new until ${end}, false`]);
      assert.equal(moved ?? 1, 1);
      assert.equal((await db.events.result(topic, "a"))?.result, "new");
      if (name === "in a draft") assert.equal(drafts.calls.at(-1)?.result, others.length + 1);
    });
  }
}

test("a moved replacement keeps its new time after a crash", async (t) => {
  const fixture = await EngineFixture.start(t);
  await fixture.engine.events.publish(edit("old"));
  await fixture.subscribe({ topic, group: "workers" });
  await fixture.advance(10);
  const { at } = await fixture.engine.events.publish(edit("new"), safely);
  await fixture.engine.events.reschedule({ topic, ids: ["a"] }, at + 100_000);
  await fixture.kill();
  await fixture.advance(60_000);
  const runs: string[] = [];
  fixture.engine.events.work({ topic }, ({ payload }) => runs.push(String(payload)));
  await fixture.advance(30_000);
  assert.deepEqual(runs, []);
  await fixture.advance(30_000);
  assert.deepEqual(runs, ["new"]);
});

test("an ordinary event with the due time of a waiting replacement can be moved", async (t) => {
  const { events, clock } = await openLibrary(t);
  await events.publish({ ...edit("old"), at: WAITING_REPLACEMENT_DUE_TIME });
  assert.equal(await events.reschedule({ topic, ids: ["a"] }, clock.now() + 1000), 1);
  await clock.advance(900);
  assert.equal(await events.eventState(topic, "a"), "pending");
  await clock.advance(100);
  assert.equal(await events.eventState(topic, "a"), "ready");
});

for (const dryRun of [false, true]) {
  test(`a move task counts only the waiting replacement, with dryRun ${dryRun}`, async (t) => {
    const fixture = await EngineFixture.start(t);
    await fixture.engine.events.publish(edit("old"));
    await fixture.subscribe({ topic, group: "workers" });
    await fixture.advance(10);
    const { at } = await fixture.engine.events.publish(edit("new"), safely);
    await fixture.advance(10);
    const monitor = fixture.engine.monitors.of("global");
    const { id } = await monitor.startTask({ action: "move", filter: { topic }, at, dryRun });
    await fixture.advance(1000);
    assert.deepEqual((await monitor.task(id)).sample, ["a"]);
  });
}
