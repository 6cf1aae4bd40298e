/** A prepared change must have the same effect as one that is not, whatever happens meanwhile. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase, neverSettles } from "../../../test/support/crashable-database.ts";
import { collectItems } from "../../../test/support/library-database.ts";
import { sliceCommits } from "../../../test/support/sliced-commits.ts";
import { must } from "../../base/assert.ts";
import { CHECKED_EVENTS_PER_STEP } from "../../models/events/changes/fired-event-editor.ts";
import { FiredEventStateReader } from "../../models/events/changes/fired-states.ts";
import { PendingEventEditor } from "../../models/events/changes/pending-event-editor.ts";
import { INDEXED_REPEATS_PER_ID_MAX } from "../../models/events/dedup/dedup.ts";
import { ResultWaiterRegistry } from "../../models/events/results/result-waiters.ts";
import type { Shard } from "../../shard/shard.ts";
import { open } from "../open/open.ts";
import type { EventSelector } from "./events-api.ts";

const COUNT = 1600;
const HOUR_MS = 3_600_000;
const ids = Array.from({ length: COUNT }, (_, n) => `e${n}`);
const byIds = {
  topic: "t",
  ids: [...ids.filter((_, n) => n % 50 !== 7), ...ids.map((id) => `x${id}`)],
};
const byPrefix = { topic: "t", prefix: "e1" };

/** A few events are due, or due soon. The others share due times in runs of three. */
async function openWithEvents(t: TestContext): Promise<CrashableDatabase> {
  const lives = await CrashableDatabase.start(t);
  const events = ids.map((id, n) => {
    const soon = n % 100 === 0 ? 0 : 1000;
    return { topic: "t", id, payload: id, in: n % 50 === 0 ? soon : HOUR_MS + Math.floor(n / 3) };
  });
  await lives.settled(lives.db.events.publishBatch(events));
  return lives;
}

async function stateOf({ db, node }: CrashableDatabase) {
  const { partitions } = must(db.shardParts.topics.model.catalog.find("t"));
  const events = await collectItems(db.events.replay({ topic: "t" }));
  return {
    now: node.clock.now(),
    counters: partitions.map(({ pending, nextOffset, cancelled }) => [
      pending,
      nextOffset,
      cancelled,
    ]),
    events: events.map(({ id, at, offset }) => `${id} ${at} ${offset}`),
  };
}

type Meanwhile = (lives: CrashableDatabase) => Promise<unknown>;
const event = (id: string) => ({ topic: "t", id, payload: "new", in: HOUR_MS });
const meanwhile: Record<string, [keepsDraft: boolean, Meanwhile]> = {
  "events fire and start": [
    true,
    async (lives) => {
      await lives.work(() => neverSettles);
      await lives.advance(1000);
    },
  ],
  "selected ids are published": [
    true,
    ({ db }) => {
      const events = [event("xe1"), event("e1"), { ...event("e1x"), priority: 1 }];
      return db.events.publishBatch(events, { allowDuplicate: true });
    },
  ],
  "retention removes new events": [
    true,
    async (lives) => {
      const { events } = lives.db;
      await events.configureTopic("t", { retentionMs: 1000, retryBackoffMs: HOUR_MS });
      await lives.work(({ id }) => assert.ok(id !== "xe1" && id !== "e1x"));
      for (const id of ["xe1", "xe2", "e1x", "e1y"]) await events.publish({ ...event(id), in: 0 });
      await lives.advance(120_000);
    },
  ],
  "a selected event is cancelled": [
    true,
    ({ db }) => db.events.cancel({ topic: "t", ids: ["e11"] }),
  ],
  "the topic is replaced": [
    false,
    async ({ db }) => {
      await db.events.deleteTopic("t");
      await db.events.publish(event("e11"));
    },
  ],
};

const changes: Record<string, [EventSelector, delayMs: number | undefined]> = {
  "a cancel by ids": [byIds, undefined],
  "a reschedule by prefix": [byPrefix, 2 * HOUR_MS],
  "a reschedule by ids to now": [byIds, 0],
};

for (const [what, [selector, delayMs]] of Object.entries(changes)) {
  test(`${what} has the same effect when it is prepared`, async (t) => {
    for (const [name, [keepsDraft, interfere]] of Object.entries(meanwhile)) {
      const outcomes = [];
      for (const isPrepared of [false, true]) {
        const lives = await openWithEvents(t);
        const { db } = lives;
        const at = delayMs === undefined ? undefined : lives.node.clock.now() + delayMs;
        const change = db.atomicEventChange({ namespaceId: 0, selector, at });
        const direct = t.mock.method(db.shardParts.topics.model.changes, "change");
        assert.ok(change.isNeeded);
        if (isPrepared) await lives.settled(change.prepare());
        await lives.settled(interfere(lives));
        const shard = db.shardParts.shard as Shard;
        const count = await lives.settled(shard.execute((tx) => change.apply(tx)));
        change.release();
        assert.equal(direct.mock.callCount(), isPrepared && keepsDraft ? 0 : 1, name);
        const state = await lives.settled(stateOf(lives));
        void lives.die();
        await lives.open();
        assert.deepEqual(await lives.settled(stateOf(lives)), state, name);
        outcomes.push({ count, state });
      }
      assert.deepEqual(outcomes[1], outcomes[0], name);
    }
  });
}

test("a transaction's large cancel includes its earlier publishes, and not its later ones", async (t) => {
  const lives = await openWithEvents(t);
  const { db } = lives;
  const direct = t.mock.method(db.shardParts.topics.model.changes, "change");
  const committed = db.transactAsync(async (tx) => {
    await tx.events.publish(event("early"));
    await tx.events.cancel({ topic: "t", prefix: "" });
    await tx.events.publish(event("e1"));
  });
  await lives.settled(committed);
  assert.equal(direct.mock.callCount(), 0);
  const { events } = await lives.settled(stateOf(lives));
  assert.match(String(events), /^e1 \d+ 1601$/);
});

test("a kill between the preparation and the operation changes nothing", async (t) => {
  const lives = await openWithEvents(t);
  const before = await lives.settled(stateOf(lives));
  await lives.settled(lives.db.atomicEventChange({ namespaceId: 0, selector: byIds }).prepare());
  void lives.die();
  await lives.open();
  assert.deepEqual(await lives.settled(stateOf(lives)), before);
});

test("a prepared cancel counts the children of a batch, and rescheduled events fire", async (t) => {
  const lives = await openWithEvents(t);
  const { db } = lives;
  const batch = { id: "b", children: [event("e1c")], join: { ...event("j"), topic: "joins" } };
  const commit = (change: Parameters<typeof db.transactAsync>[0]) =>
    lives.settled(db.transactAsync(change));
  await commit((tx) => tx.events.startBatch(batch));
  await commit((tx) =>
    tx.events.reschedule({ topic: "t", ids: byIds.ids }, lives.node.clock.now() + 9000),
  );
  await commit((tx) => tx.events.cancel({ topic: "t", ids: ["e1c", ...byIds.ids.slice(3)] }));
  assert.equal((await lives.settled(db.events.getBatch("b")))?.cancelled, 1);
  await lives.work(() => {});
  await lives.advance(8999);
  assert.equal(lives.take(), "");
  await lives.advance(1);
  assert.deepEqual(lives.take().split(" ").toSorted(), ["e0@1", "e1@1", "e2@1"]);
});

test("a full disk accepts a prepared cancel, but no reschedule that needs space", async (t) => {
  const lives = await openWithEvents(t);
  const { db, node } = lives;
  node.disk.setCapacity(node.disk.usedBytes + 64 * 2 ** 20);
  const others = await node.disk.open("others", { mode: "write" });
  await others.truncate((await node.disk.freeBytes("data")) - 6 * 2 ** 20);
  await lives.advance(2000);
  await lives.settled(db.keys.set("noticed", "x"));
  await lives.advance(1000);
  await assert.rejects(db.keys.set("k", "x"), { code: "DISK_FULL" });

  const all = { topic: "t", prefix: "" };
  const before = await lives.settled(stateOf(lives));
  const moved = db.transactAsync(async (tx) => {
    await tx.events.reschedule(all, node.clock.now() + 9000);
    await tx.keys().set("k", "x".repeat(200_000));
  });
  await assert.rejects(lives.settled(moved), { code: "DISK_FULL" });
  assert.deepEqual(await lives.settled(stateOf(lives)), before);

  const direct = t.mock.method(db.shardParts.topics.model.changes, "change");
  const cancelled = db.transactAsync((tx) => tx.events.cancel(all));
  await lives.settled(cancelled);
  assert.equal(direct.mock.callCount(), 0);
  void lives.die();
  await lives.open();
  assert.deepEqual((await lives.settled(stateOf(lives))).events, []);
});

test("a prepared reschedule to now keeps the publish order for an ordered group", async (t) => {
  const lives = await CrashableDatabase.start(t);
  const { db } = lives;
  const perKey = { tag: "key", ordered: true };
  await lives.settled(db.events.limitGroup("workers", "t", { perKey }));
  const keyed = (id: string, n = 0) => ({ ...event(id), in: HOUR_MS - n, meta: { key: "k" } });
  await lives.settled(db.events.publishBatch(ids.map(keyed)));
  const selector = { topic: "t", prefix: "" };
  const change = db.atomicEventChange({ namespaceId: 0, selector, at: lives.node.clock.now() });
  await lives.settled(change.prepare());
  await lives.advance(5);
  await lives.settled(db.events.publish(keyed("late")));
  const lookups = t.mock.method(PendingEventEditor.prototype, "add");
  const applied = (db.shardParts.shard as Shard).execute((tx) => change.apply(tx));
  assert.equal(await lives.settled(applied), COUNT + 1);
  assert.equal(lookups.mock.callCount(), 1);

  const order: string[] = [];
  await lives.work(({ id }) => void order.push(id));
  while (order.length <= COUNT) await lives.advance(1);
  assert.deepEqual(order, [...ids, "late"]);
});

test("a prepared reschedule to now keeps that order if an id was published many times", async (t) => {
  const lives = await CrashableDatabase.start(t);
  const { db } = lives;
  const perKey = { tag: "key", ordered: true };
  await lives.settled(db.events.limitGroup("workers", "t", { perKey }));
  const published = ids.slice(0, 2 * INDEXED_REPEATS_PER_ID_MAX).flatMap((id) => ["often", id]);
  const events = published.map((id) => ({ ...event(id), meta: { key: "k" } }));
  await lives.settled(db.events.publishBatch(events, { allowDuplicate: true }));
  const selector = { topic: "t", ids: published };
  const change = db.atomicEventChange({ namespaceId: 0, selector, at: lives.node.clock.now() });
  await lives.settled(change.prepare());
  await lives.advance(5);
  const applied = (db.shardParts.shard as Shard).execute((tx) => change.applyPrepared(tx));
  assert.equal(await lives.settled(applied), published.length);

  const order: string[] = [];
  await lives.work(({ id }) => void order.push(id));
  while (order.length < published.length) await lives.advance(1);
  assert.deepEqual(order, published);
});

test("a cancel is drafted again if its topic gets the first batch meanwhile", async (t) => {
  const lives = await openWithEvents(t);
  const { db } = lives;
  const { drafts } = db.shardParts.shard;
  const build = drafts.build.bind(drafts);
  const batch = { id: "b", children: [event("child")], join: { ...event("j"), topic: "joins" } };
  const buildAndDisturb = async (write: Parameters<typeof build>[0]) => {
    const drafted = await build(write);
    await db.transactAsync((tx) => tx.events.startBatch(batch));
    return drafted;
  };
  t.mock.method(drafts, "build", buildAndDisturb, { times: 1 });
  const direct = t.mock.method(db.shardParts.topics.model.changes, "change");
  const cancelled = db.transactAsync((tx) => tx.events.cancel({ topic: "t", prefix: "" }));
  await lives.settled(cancelled);
  assert.equal(direct.mock.callCount(), 0);
  assert.equal((await lives.settled(db.events.getBatch("b")))?.cancelled, 1);
});

test("a change whose draft is too large fails without being tried again", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  const payload = "x".repeat(1_000_000);
  const large = ids.slice(
    0,
    Math.ceil((db.shardParts.shard as Shard).operationBytesMax / payload.length),
  );
  for (const id of large) await db.events.publish({ ...event(id), payload });
  const direct = t.mock.method(db.shardParts.topics.model.changes, "change");
  const moved = db.transactAsync((tx) => tx.events.reschedule({ topic: "t", ids }, db.clock.now()));
  await assert.rejects(moved, { code: "TOO_LARGE" });
  assert.equal(direct.mock.callCount(), 0);
  assert.equal(await db.events.eventState("t", "e0"), "pending");
});

for (const [kind, count, groups] of [
  ["cancel", 3 * CHECKED_EVENTS_PER_STEP, 1],
  ["reschedule", 3 * CHECKED_EVENTS_PER_STEP, 1],
  ["cancel", COUNT, 20],
  ["reschedule", COUNT, 20],
] as const) {
  test(`a ${kind} of fired events in ${groups} groups pauses in each pass, while handlers finish`, async (t) => {
    const lives = await CrashableDatabase.start(t);
    const { db } = lives;
    const started: string[] = [];
    const finish: (() => void)[] = [];
    db.events.work({ topic: "t", concurrency: 30 }, ({ id }) => {
      started.push(id);
      return new Promise<void>((resolve) => finish.push(resolve));
    });
    for (let n = 1; n < groups; n++) await lives.settled(db.events.createGroup(`g${n}`, "t"));
    const events = Array.from({ length: count }, (_, n) => ({ ...event(`e${n}`), in: 0 }));
    await lives.settled(db.events.publishBatch(events));
    await lives.advance(10);

    const commits = sliceCommits(t);
    const visits = new Map<string, number>();
    const countVisits = (prototype: object, name: string) => {
      const original = Reflect.get(prototype, name);
      t.after(() => Reflect.set(prototype, name, original));
      Reflect.set(prototype, name, function (this: object, ...args: unknown[]) {
        const step = `${name} in slice ${commits.slices}`;
        if (commits.slices > 0) visits.set(step, (visits.get(step) ?? 0) + 1);
        return original.apply(this, args);
      });
    };
    countVisits(FiredEventStateReader.prototype, "isUnfinished");
    countVisits(FiredEventStateReader.prototype, "holderOf");
    countVisits(ResultWaiterRegistry.prototype, "changed");
    for (let slice = 1; slice < 30; slice++)
      void commits.afterSlice(slice, () => finish.shift()?.());
    const all = { topic: "t", prefix: "" };
    const at = lives.node.clock.now() + HOUR_MS;
    const committed = db.transactAsync(async (tx) => {
      await (kind === "cancel" ? tx.events.cancel(all) : tx.events.reschedule(all, at));
    });
    await lives.settled(committed);
    assert.equal(commits.adopted, 1);
    assert.ok(commits.slices >= 9, `${commits.slices} slices`);
    for (const [step, calls] of visits)
      assert.ok(calls < 2.1 * CHECKED_EVENTS_PER_STEP, `${calls} calls of ${step}`);

    const startedBefore = started.length;
    for (const resolve of finish.splice(0)) resolve();
    await lives.advance(HOUR_MS - 1000);
    assert.equal(started.length, startedBefore);
    const [partition] = must(db.shardParts.topics.model.catalog.find("t")).partitions;
    assert.equal(partition?.pending, kind === "cancel" ? 0 : count);
  });
}

for (const kind of ["cancel", "reschedule"] as const) {
  test(`a sliced ${kind} visits each group once in a partition that its commit has added`, async (t) => {
    const lives = await CrashableDatabase.start(t);
    const { db } = lives;
    const groups = ["g0", "g1", "g2"];
    for (const group of groups) await lives.settled(db.events.createGroup(group, "t"));
    const commits = sliceCommits(t);
    void commits.afterSlice(1.2 * COUNT, () => void lives.die());
    const selector = { topic: "t", prefix: "e" };
    const at = lives.node.clock.now() + HOUR_MS;
    const committed = db.transactAsync(async (tx) => {
      for (const id of [...ids, "kept"])
        await tx.events.publish({ ...event(id), in: 0, priority: 1 });
      await (kind === "cancel" ? tx.events.cancel(selector) : tx.events.reschedule(selector, at));
    });
    await lives.settled(committed);
    assert.deepEqual([commits.attempts, commits.adopted], [1, 1]);
    const { partitions } = must(db.shardParts.topics.model.catalog.find("t"));
    const waiting = partitions.flatMap(({ positions }) => [...positions].map((it) => it.waiting));
    assert.deepEqual(waiting.filter(Boolean), [1, 1, 1]);
  });
}
