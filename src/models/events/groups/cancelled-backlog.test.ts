/** Cancelled and removed events can follow a group's position, but are not part of its backlog. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { CrashableDatabase, neverSettles } from "../../../../test/support/crashable-database.ts";
import { EngineFixture, waitForIdle } from "../../../../test/support/engine-fixture.ts";
import { must } from "../../../base/assert.ts";
import { DEDUP_GRACE_MS_MAX } from "../dedup/finish-times.ts";
import { RecentAckBuffer } from "../history/recent-acks.ts";
import { backlogWithoutGroups } from "../monitor/backlog.ts";
import { EventBlock } from "../topics/block.ts";
import { GroupPartition } from "./group-partition.ts";

const idsOf = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, n) => `${prefix}${n}`);
const selector = { topic: "t", prefix: "b" };

/** Queues `count` events with each of the prefixes a, b and c, in this order. */
async function withBacklog(t: TestContext, count: number): Promise<CrashableDatabase> {
  const lives = await CrashableDatabase.start(t);
  await lives.db.events.createGroup("g", "t");
  for (const prefix of "abc") await lives.settled(lives.publish(...idsOf(prefix, count)));
  await lives.advance(1);
  return lives;
}

async function lagOf(lives: CrashableDatabase): Promise<number | undefined> {
  return (await lives.db.events.listGroups("t"))[0]?.lag.get(0);
}

async function assertLagAcrossCrash(lives: CrashableDatabase, expected: number): Promise<void> {
  assert.equal(await lagOf(lives), expected, "before the crash");
  void lives.die();
  await lives.open();
  assert.equal(await lagOf(lives), expected, "after the crash");
}

/** Starts a worker that acknowledges `count` events, and then hangs. */
async function acknowledge(lives: CrashableDatabase, count: number): Promise<void> {
  let left = count;
  await lives.work(() => (left-- > 0 ? undefined : neverSettles), { concurrency: 1 });
  await lives.advance(10);
}

const changes: Record<string, (db: CrashableDatabase["db"]) => Promise<unknown>> = {
  "a cancel": (db) => db.events.cancel(selector),
  "a reschedule": (db) => db.events.reschedule(selector, 4e12),
  "an atomic cancel": (db) =>
    db.transactAsync(async (tx) => void (await tx.events.cancel(selector))),
};

for (const [name, change] of Object.entries(changes)) {
  for (const count of [10, 5000]) {
    test(`${name} of ${count} fired events reduces the lag across restarts`, async (t) => {
      const lives = await withBacklog(t, count);
      await lives.settled(change(lives.db));
      await assertLagAcrossCrash(lives, 2 * count);
      await lives.settled(lives.db.events.cancel({ topic: "t", ids: ["c0"] }));
      await assertLagAcrossCrash(lives, 2 * count - 1);
    });
  }
}

for (const acknowledged of [3, 12]) {
  test(`the lag is right after a cancel, ${acknowledged} acknowledgements and a restart`, async (t) => {
    const lives = await withBacklog(t, 10);
    await lives.db.events.cancel(selector);
    await acknowledge(lives, acknowledged);
    await assertLagAcrossCrash(lives, 20 - acknowledged);
  });
}

test("a cancel after acknowledgements reduces the lag across a restart", async (t) => {
  const lives = await withBacklog(t, 10);
  await acknowledge(lives, 3);
  await lives.db.events.cancel(selector);
  await assertLagAcrossCrash(lives, 17);
});

for (const isAckFirst of [true, false]) {
  test(`a transaction can cancel and acknowledge (acknowledgement first: ${isAckFirst})`, async (t) => {
    const lives = await withBacklog(t, 10);
    const ids: string[] = [];
    await lives.work(({ deliveryId }) => (ids.push(deliveryId), neverSettles), { concurrency: 1 });
    const [id = ""] = ids;
    await lives.db.transact((tx) => {
      if (isAckFirst) tx.events.ack(id);
      tx.events.cancel(selector);
      if (!isAckFirst) tx.events.ack(id);
    });
    await waitForIdle();
    await assertLagAcrossCrash(lives, 19);
  });
}

test("a cancel that is undone does not reduce the lag", async (t) => {
  const lives = await withBacklog(t, 10);
  const failing = async () =>
    lives.db.transact((tx) => {
      tx.events.cancel(selector);
      throw new Error("undone");
    });
  await assert.rejects(failing, /undone/);
  await lives.db.events.cancel({ topic: "t", ids: ["c0"] });
  await assertLagAcrossCrash(lives, 29);
});

test("cancelled events before the target of a seek do not reduce the lag", async (t) => {
  const lives = await withBacklog(t, 10);
  await lives.db.events.cancel(selector);
  await lives.db.events.seekGroup("g", "t", { position: { offset: 20 } });
  void lives.die();
  await lives.open();
  await acknowledge(lives, 0);
  assert.equal(await lagOf(lives), 10);
});

test("a full disk accepts an atomic cancel whose counts are larger than its event", async (t) => {
  const lives = await withBacklog(t, 10);
  const { db, node } = lives;
  for (const group of idsOf("other", 100)) await db.events.createGroup(group, "t");
  node.disk.setCapacity(node.disk.usedBytes + 64 * 2 ** 20);
  const others = await node.disk.open("others", { mode: "write" });
  await others.truncate((await node.disk.freeBytes("data")) - 6 * 2 ** 20);
  await lives.advance(2000);
  await lives.settled(db.keys.set("noticed", "x"));
  await lives.advance(1000);
  await assert.rejects(db.keys.set("k", "x"), { code: "DISK_FULL" });
  await db.transact((tx) => void tx.events.cancel(selector));
  await assertLagAcrossCrash(lives, 20);
});

const limitsByName = {
  "no limits": {},
  "a limit per key": { perKey: { tag: "k", concurrency: 1 } },
  "an order per key": { perKey: { tag: "k", ordered: true } },
};

for (const [name, limits] of Object.entries(limitsByName)) {
  test(`a group with ${name} skips cancelled events in ranges, and records nothing about them`, async (t) => {
    const lives = await CrashableDatabase.start(t);
    const { events } = lives.db;
    await events.limitGroup("g", "t", limits);
    await lives.settled(lives.publish(...idsOf("b", 3000), "a", ...idsOf("bb", 3000), "c"));
    await lives.advance(1);
    await lives.settled(events.cancel(selector));
    await lives.advance(DEDUP_GRACE_MS_MAX + 1);
    const ranges = t.mock.method(GroupPartition.prototype, "markSettled");
    const acknowledgements = t.mock.method(RecentAckBuffer.prototype, "add");
    await lives.work(() => {}, { concurrency: 1 });
    await lives.advance(10);
    assert.equal(lives.take(), "a@1 c@1");
    assert.ok(ranges.mock.callCount() < 50, `${ranges.mock.callCount()} ranges`);
    assert.equal(acknowledgements.mock.callCount(), 2);
    await assertLagAcrossCrash(lives, 0);
  });
}

test("events that retention has removed are no backlog of a new or moved group", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 20);
  const inbox = await db.subscribe();
  await inbox.ackAll();
  await inbox.close();
  await db.events.runRetention({ maxAgeMs: 0 });
  await db.publish("kept");
  await db.events.createGroup("new", "t");
  await db.events.seekGroup("g", "t", { position: "earliest" });
  const waiting = async () =>
    (await db.events.listGroups("t")).map(({ lag }) => [...lag.values()].reduce((a, b) => a + b));
  assert.deepEqual(await waiting(), [1, 1]);
  await db.restart();
  assert.deepEqual(await waiting(), [1, 1]);
  assert.deepEqual((await db.subscribe({ group: "new" })).ids, ["kept"]);
});

function waitingIn({ engine }: EngineFixture): number {
  const { catalog, groups } = engine.shardParts.topics.model;
  const topic = must(catalog.find("t"));
  const group = groups.of(topic).get("g");
  if (group === undefined)
    return backlogWithoutGroups(engine.shardParts.shard.tip, topic.partitions).waiting;
  return [...group.partitions.values()].reduce((sum, { waiting }) => sum + waiting, 0);
}

async function assertWaitingAcrossKill(db: EngineFixture, expected: number): Promise<void> {
  await db.waitForIdle();
  assert.equal(waitingIn(db), expected, "before the kill");
  await db.kill();
  assert.equal(waitingIn(db), expected, "after the kill");
}

for (const change of ["cancel", "reschedule"] as const) {
  const apply = (db: EngineFixture, ...ids: string[]) =>
    change === "cancel"
      ? db.events.cancel({ topic: "t", ids })
      : db.events.reschedule({ topic: "t", ids }, db.now + 1e9);

  test(`the backlog without a group, of a new group and after a seek omits a ${change}`, async (t) => {
    const db = await EngineFixture.start(t);
    await db.publishRange(0, 5);
    await apply(db, "e1", "e2", "e4");
    await assertWaitingAcrossKill(db, 2);
    await db.events.createGroup("g", "t");
    await assertWaitingAcrossKill(db, 2);
    const inbox = await db.subscribe();
    assert.deepEqual(inbox.ids, ["e0", "e3"]);
    await inbox.ackAll();
    await inbox.close();
    await db.events.seekGroup("g", "t", { position: "earliest" });
    await assertWaitingAcrossKill(db, 2);
    await db.events.seekGroup("g", "t", { position: "latest" });
    await db.events.runRetention({ maxAgeMs: 0 });
    await db.publishRange(5, 9);
    await db.events.seekGroup("g", "t", { position: "earliest" });
    await assertWaitingAcrossKill(db, 4);
  });

  test(`a ${change} of a running event leaves no backlog after a restart`, async (t) => {
    const db = await EngineFixture.start(t);
    await db.publishRange(0, 4);
    const { taken } = db.events.takeEncoded({ topic: "t", group: "g", count: 3, waitMs: 0 });
    assert.equal((await taken).length, 3);
    await apply(db, "e0", "e1", "e2");
    await assertWaitingAcrossKill(db, 1);
  });
}

for (const isOverdue of [false, true]) {
  test(`events before a seek's position are no backlog, overdue: ${isOverdue}`, async (t) => {
    const db = await EngineFixture.start(t);
    const start = db.now + 1000;
    await db.events.createGroup("g", "t");
    await db.events.publishBatch(idsOf("e", 10).map((id, n) => db.event(id, start + 100 * n)));
    if (isOverdue) await db.restart(5000);
    await db.advance(5000);
    await db.events.seekGroup("g", "t", { position: { offset: 3 } });
    await assertWaitingAcrossKill(db, 7);
    await db.events.seekGroup("g", "t", { position: { time: start + 600 } });
    await assertWaitingAcrossKill(db, 4);
    assert.deepEqual((await db.subscribe()).ids, ["e6", "e7", "e8", "e9"]);
  });
}

for (const [name, positionOf, expected] of [
  ["offset 0", () => ({ offset: 0 }), ["e0", "e2", "e3", "e6", "e7", "e9"]],
  ["an offset", () => ({ offset: 3 }), ["e3", "e6", "e7", "e9"]],
  ["a time", (start: number) => ({ time: start + 500 }), ["e6", "e7", "e9"]],
] as const) {
  test(`the backlog after a seek to ${name} omits cancelled and rescheduled events`, async (t) => {
    const db = await EngineFixture.start(t);
    const start = db.now + 1000;
    await db.events.createGroup("g", "t");
    await db.events.publishBatch(idsOf("e", 10).map((id, n) => db.event(id, start + 100 * n)));
    await db.advance(5000);
    await db.events.cancel({ topic: "t", ids: ["e1", "e4", "e5"] });
    await db.events.reschedule({ topic: "t", ids: ["e8"] }, db.now + 1e9);
    await db.events.seekGroup("g", "t", { position: positionOf(start) });
    await assertWaitingAcrossKill(db, expected.length);
    const inbox = await db.subscribe();
    assert.deepEqual(inbox.ids, expected);
    await inbox.ackAll();
    await inbox.close();
    await db.publish("later");
    await assertWaitingAcrossKill(db, 1);
  });
}

test("a seek to offset 0 omits any number of cancelled events from the lag", async (t) => {
  const lives = await withBacklog(t, 5000);
  await lives.settled(lives.db.events.cancel(selector));
  await lives.db.events.seekGroup("g", "t", { position: { offset: 0 } });
  await assertLagAcrossCrash(lives, 10_000);
});

test("a seek reads a limited number of bytes in all partitions to count cancelled events", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 4 } });
  await db.events.createGroup("g", "t");
  const payload = Buffer.alloc(250_000);
  for (const id of idsOf("e", 100)) await db.events.publish({ topic: "t", id, payload });
  await db.advance(100);
  await db.events.cancel({ topic: "t", prefix: "e1" });
  const checks = t.mock.method(EventBlock.prototype, "isGone");
  await db.events.seekGroup("g", "t", { position: { time: 1 } });
  const count = checks.mock.callCount();
  // Each partition reads 9 large events, and the 11 cancelled ones are small.
  assert.ok(count > 0 && count <= 4 * 9 + 11, `${count} of 100 events were read`);
});
