/** A reschedule moves the join of an unfinished batch only if it names the join's id. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { EventSelector } from "../../src/index.ts";
import { INDEFINITE_DUE_TIME } from "../../src/models/events/messages/schedule-time.ts";
import { EngineFixture, T0 } from "../support/engine-fixture.ts";
import { dayMs } from "../support/library-database.ts";
import { openInMemory } from "../support/random-event-calls.ts";

const topic = "t";
const meta = { customer: "ann" };
const children = [{ topic: "children", id: "c", payload: "x" }];
const join = { topic, id: "join", payload: "x", meta };
const allChildren = { topic: "children", prefix: "" };

type Database = Awaited<ReturnType<typeof openInMemory>>;
type Reschedule = (db: Database, selector: EventSelector, at: number) => Promise<unknown>;

const inAsyncTransaction: Reschedule = (db, selector, at) =>
  db.transactAsync((tx) => tx.events.reschedule(selector, at));

async function start(t: TestContext, mode: string): Promise<Database> {
  const db = await openInMemory();
  t.after(() => db.close({ timeoutMs: 0 }));
  const { preparer } = db.shardParts.topics.model.changes;
  if (mode === "in a draft" || mode === "in steps") t.mock.method(preparer, "isLarge", () => true);
  if (mode === "in steps") t.mock.method(preparer, "prepare", async () => undefined);
  return db;
}

const modes: Record<string, Reschedule> = {
  "outside of a transaction": (db, selector, at) => db.events.reschedule(selector, at),
  "in a transaction": (db, selector, at) => db.transact((tx) => tx.events.reschedule(selector, at)),
  "in an async transaction": inAsyncTransaction,
  "in a draft": inAsyncTransaction,
  "in steps": inAsyncTransaction,
};

for (const [mode, reschedule] of Object.entries(modes)) {
  for (const [by, filter] of Object.entries({ tag: { meta }, prefix: { prefix: "" } })) {
    test(`a reschedule by ${by} ${mode} leaves out a join until it is released`, async (t) => {
      const db = await start(t, mode);
      const { events, clock } = db;
      await db.transact((tx) => tx.events.startBatch({ id: "b", children, join }));
      // A program may use the same time for its own events.
      await events.publish({ ...join, id: "other", at: INDEFINITE_DUE_TIME });
      const states = () => Promise.all(["join", "other"].map((id) => events.eventState(topic, id)));
      await reschedule(db, { topic, ...filter }, clock.now());
      assert.deepEqual(await states(), ["pending", "ready"]);
      await events.cancel(allChildren);
      assert.deepEqual(await states(), ["ready", "ready"]);
      await reschedule(db, { topic, ...filter }, clock.now() + dayMs);
      assert.deepEqual(await states(), ["pending", "pending"]);
    });
  }

  test(`a reschedule by id ${mode} runs a join early`, async (t) => {
    const db = await start(t, mode);
    await db.transact((tx) => tx.events.startBatch({ id: "b", children, join }));
    await reschedule(db, { topic, ids: ["join"] }, db.clock.now());
    assert.equal(await db.events.eventState(topic, "join"), "ready");
  });
}

for (const delayMs of [0, dayMs]) {
  test(`a draft moves a join with a delay of ${delayMs} that is released meanwhile`, async (t) => {
    const db = await start(t, "in a draft");
    const { events, clock } = db;
    const batch = { id: "b", children, join: { ...join, in: delayMs } };
    await db.transact((tx) => tx.events.startBatch(batch));
    const at = clock.now() + 1000;
    await db.transactAsync(async (tx) => {
      await tx.events.cancel(allChildren);
      await tx.events.reschedule({ topic, meta }, at);
    });
    assert.equal((await events.get(topic, "join"))?.at, at);
  });
}

test("a join of an earlier release is recognized by its tag", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("join", INDEFINITE_DUE_TIME, { meta: { "cronos.batch": "b" } });
  assert.equal(await db.events.reschedule({ topic, prefix: "" }, T0), 0);
  assert.equal(await db.events.cancel({ topic, prefix: "" }), 1);
});

test("a task moves a waiting join only if its filter has the id", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publish("join", INDEFINITE_DUE_TIME, { meta: { "cronos.batch": "b" } });
  await db.publish("other", T0 + dayMs);
  const monitor = db.engine.monitors.of("global");
  const move = async (filter: { id?: string }, dryRun = false) => {
    const request = { action: "move", filter: { topic, ...filter }, at: T0, dryRun } as const;
    const { id } = await monitor.startTask(request);
    await db.advance(1000);
    return [(await monitor.task(id)).sample, await db.events.eventState(topic, "join")];
  };
  assert.deepEqual(await move({}, true), [["other"], "pending"]);
  assert.deepEqual(await move({}), [["other"], "pending"]);
  assert.deepEqual(await move({ id: "join" }), [["join"], "ready"]);
});
