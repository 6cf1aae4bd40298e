import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { startLeadingEngine } from "../../../test/support/leading-engine.ts";
import { CrashableDatabase } from "../../../test/support/crashable-database.ts";
import { LARGE_BATCH_CHILDREN as COUNT, largeBatch } from "../../../test/support/large-batch.ts";
import { collectItems } from "../../../test/support/library-database.ts";
import { openLimitsTestEngine } from "../../../test/support/limited-engine.ts";
import { memoryEngine } from "../../../test/support/memory-engine.ts";
import { until } from "../../../test/support/until.ts";
import { must } from "../../base/assert.ts";
import { RealClock } from "../../ports/real-clock.ts";
import type { Engine } from "../engine.ts";
import type { BatchInput } from "../events/results-api.ts";

const lastId = `b-${COUNT - 1}`;
const child = (id: string) => ({ topic: "t", id, payload: "other" });

async function openEngine(t: TestContext): Promise<Engine> {
  const { engine } = await openLimitsTestEngine();
  t.after(() => engine.close({ timeoutMs: 0 }));
  return engine;
}

/** Begins a transaction with the batch. */
async function reserve(engine: Engine, batch: BatchInput) {
  const session = engine.converse();
  await session.begin();
  const events = session.eventsIn("global");
  await events.startBatch(batch);
  return { events, commit: () => session.commit().finally(() => session.close()) };
}

async function storedIds(engine: Engine): Promise<string[]> {
  return (await collectItems(engine.events.replay({ topic: "t" }))).map(({ id }) => id);
}

/** Resolves when the batch "b" is committed, but its last child is not published. */
async function commitOnly(engine: Engine, batch = largeBatch("b")) {
  const committed = (await reserve(engine, batch)).commit();
  while (!engine.isKnownEvent("t", lastId, 0)) await setImmediate();
  assert.ok(must(engine.shardParts.topics.model.catalog.find("t")).backlog.length > 0);
  return { committed };
}

test("a large batch is stored in short operations, in order, and joins once", async (t) => {
  const engine = await openEngine(t);
  await engine.events.configureTopic("t", { partitions: 1 });
  const published: number[] = [];
  engine.shardParts.topics.model.onPublished = (_, events) => published.push(events);
  const batch = largeBatch("b");
  for (const _ of ["first", "repeated"]) await (await reserve(engine, batch)).commit();
  assert.deepEqual(published, [1, 500, 500, 500, 100]);
  assert.deepEqual(
    await storedIds(engine),
    batch.children.map(({ id }) => id),
  );
  engine.events.work({ topic: "t", concurrency: 50 }, () => {});
  await new Promise((resolve) => engine.events.work({ topic: "joins" }, resolve));
  assert.equal((await engine.events.getBatch("b"))?.done, COUNT);
});

const conflicts: Record<string, (engine: Engine) => Promise<{ commit(): Promise<void> }>> = {
  "an earlier event": async (engine) => {
    await engine.events.publish(child("x"));
    return reserve(engine, largeBatch("b", "x"));
  },
  "another of its children": (engine) => reserve(engine, largeBatch("b", "x", "x")),
  "an event that is published before the commit": async (engine) => {
    const open = await reserve(engine, largeBatch("b", "x"));
    await engine.events.publish(child("x"));
    return open;
  },
  "a batch that commits first": async (engine) => {
    const other = await reserve(engine, largeBatch("other", "x"));
    const open = await reserve(engine, largeBatch("b", "x"));
    return { commit: async () => void (await Promise.all([other.commit(), open.commit()])) };
  },
};
for (const [name, prepare] of Object.entries(conflicts)) {
  test(`a large batch stores nothing if a child has the id of ${name}`, async (t) => {
    const engine = await openEngine(t);
    await engine.events.configureTopic("t", {});
    await assert.rejects((await prepare(engine)).commit(), /t\/x already exists/);
    assert.equal(await engine.events.getBatch("b"), undefined);
    assert.equal(await engine.events.eventState("joins", "b"), undefined);
    assert.ok(!(await storedIds(engine)).some((id) => id.startsWith("b-")));
  });
}

test("an invalid child fails a large batch, and the transaction can go on", async (t) => {
  const engine = await openEngine(t);
  const { events, commit } = await reserve(engine, largeBatch("b"));
  await assert.rejects(events.startBatch(largeBatch("c", "")), { code: "INVALID_ARGUMENT" });
  await commit();
  assert.equal((await storedIds(engine)).length, COUNT);
});

const calls: Record<string, [call: (engine: Engine) => unknown, expected: unknown]> = {
  "a publish": [async ({ events }) => (await events.publish(child(lastId))).duplicate, true],
  "a replacement": [
    async ({ events }) => (await events.publish(child(lastId), { replace: true })).replaced,
    "ready",
  ],
  "a read": [({ events }) => events.eventState("t", lastId), "ready"],
  "a request for a result": [
    async ({ events }) => (await events.result("t", lastId))?.state,
    "ready",
  ],
  "a cancellation": [({ events }) => events.cancel({ topic: "t", prefix: "" }), COUNT],
  "a cancellation in a transaction": [
    (engine) => engine.transact((tx) => tx.events.cancel({ topic: "t", prefix: "" })),
    COUNT,
  ],
  "a small batch": [
    async (engine) => {
      const small = { ...largeBatch("c"), children: [child(lastId)] };
      return (await reserve(engine, small)).commit().catch(({ code }) => code);
    },
    "ALREADY_EXISTS",
  ],
};
for (const [name, [call, expected]] of Object.entries(calls)) {
  test(`${name} sees the children that are committed but not published yet`, async (t) => {
    const engine = await openEngine(t);
    const { committed } = await commitOnly(engine);
    assert.deepEqual(await call(engine), expected);
    await committed;
  });
}

test("unpublished children count as cancelled when their topic is deleted", async (t) => {
  const engine = await openEngine(t);
  const { committed } = await commitOnly(engine);
  await Promise.all([engine.events.deleteTopic("t"), committed]);
  await new Promise((resolve) => engine.events.work({ topic: "joins" }, resolve));
  assert.equal((await engine.events.getBatch("b"))?.cancelled, COUNT);
});

test("cancel-rest also cancels the children that are not published yet", async (t) => {
  const engine = await openEngine(t);
  const first = engine.events.subscribe({ topic: "t", group: "workers", credits: 1 });
  const many = Array.from({ length: 5000 }, (_, n) => `more-${n}`);
  const batch = { ...largeBatch("b", ...many), onFailure: "cancel-rest" } as const;
  const { committed } = await commitOnly(engine, batch);
  const { value } = await first[Symbol.asyncIterator]().next();
  await value.nack("Broken", { final: true });
  await new Promise((resolve) => engine.events.work({ topic: "joins" }, resolve));
  const { dead, cancelled } = must(await engine.events.getBatch("b"));
  assert.deepEqual([dead, cancelled], [1, batch.children.length - 1]);
  await committed;
});

test("an ordered group gets a transaction's later event after its batch", async (t) => {
  const engine = await openEngine(t);
  await engine.events.configureTopic("t", { partitions: 1 });
  await engine.events.limitGroup("g", "t", { perKey: { tag: "k", ordered: true } });
  const { events, commit } = await reserve(engine, largeBatch("b"));
  await events.publish(child("later"));
  await commit();
  assert.equal((await storedIds(engine)).indexOf("later"), COUNT);
});

test("a quota counts unpublished children, and refuses a whole batch", async (t) => {
  const engine = await openEngine(t);
  await engine.limits.set({ kind: "namespaces", name: "global" }, { pendingEvents: COUNT + 100 });
  const delayed = (id: string): BatchInput => {
    const batch = largeBatch(id);
    return { ...batch, children: batch.children.map((each) => ({ ...each, in: 60_000 })) };
  };
  const [first, second] = [
    await reserve(engine, delayed("b")),
    await reserve(engine, delayed("c")),
  ];
  const refused = { code: "LIMIT_EXCEEDED" };
  await Promise.all([first.commit(), assert.rejects(second.commit(), refused)]);
  const pending = (await engine.events.listTopics()).map((topic) => topic.pending);
  assert.deepEqual(pending, [COUNT, 1]);
});

test("a new leader publishes the remaining children in slices", async (t) => {
  const clock = new RealClock();
  const { engine: first, log } = await memoryEngine(clock);
  t.mock.method(first.shardParts.topics.model.largeBatches.backlog, "wake", () => {});
  const session = first.converse();
  t.after(() => first.close({ timeoutMs: 0 }));
  await session.begin();
  await session.eventsIn("global").startBatch(largeBatch("b"));
  const { backlog } = first.shardParts.topics.model.largeBatches;
  t.mock.method(backlog, "whenPublished", () => undefined);
  await session.commit().finally(() => session.close());

  const engine = await startLeadingEngine({ memtableBytes: 10_000_000, log, clock });
  t.after(() => engine.close({ timeoutMs: 0 }));
  assert.equal(must(engine.shardParts.topics.model.catalog.find("t")).backlog.length, 1);
  assert.ok(engine.isKnownEvent("t", lastId, 0));
  await until(() => engine.shardParts.topics.model.largeBatches.backlog.isEmpty);
  assert.equal((await storedIds(engine)).length, COUNT);
});

test("after a kill at any moment, a large batch is complete or absent", async (t) => {
  const outcomes = new Set<string>();
  for (let turns = 0; !outcomes.has("acknowledged"); turns++) {
    const lives = await CrashableDatabase.start(t);
    let outcome = "not acknowledged";
    const { commit } = await reserve(lives.db, largeBatch("b"));
    commit().then(
      () => (outcome = "acknowledged"),
      () => {},
    );
    for (let turn = 0; turn < turns; turn++) await setImmediate();
    outcomes.add(outcome);
    const isAcknowledged = outcome === "acknowledged";
    void lives.die();
    await lives.open();
    const total = (await lives.db.events.getBatch("b"))?.total ?? 0;
    assert.equal((await storedIds(lives.db)).length, total);
    assert.ok(total === COUNT || !isAcknowledged);
    if (total === COUNT && !isAcknowledged) outcomes.add("continued");
  }
  assert.ok(outcomes.has("continued"));
});
