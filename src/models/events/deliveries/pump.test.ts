import assert from "node:assert/strict";
import { test } from "node:test";
import { EngineFixture } from "../../../../test/support/engine-fixture.ts";
import { openLibrary } from "../../../../test/support/library-database.ts";
import { subscribeInbox } from "../../../../test/support/model-inbox.ts";
import { TurnCounter } from "../../../../test/support/turn-counter.ts";
import { must } from "../../../base/assert.ts";
import { schedulerOf } from "../../../ports/scheduler.ts";
import { EventRangeList } from "../groups/event-range-list.ts";
import { DELIVERIES_PER_TURN } from "./pump-turns.ts";

test("the pump continues in later ticks, and serves the highest priority first", async (t) => {
  const db = await EngineFixture.start(t);
  await db.publishRange(0, 200);
  await db.publish("urgent", db.now, { priority: 9 });
  const { ids } = await db.subscribe();
  assert.deepEqual(ids, ["urgent", ...Array.from({ length: 200 }, (_, n) => `e${n}`)]);
});

test("the scheduler favours latency after a delivery, and not after a mere publish", async (t) => {
  const db = await EngineFixture.start(t);
  const scheduler = schedulerOf(db.engine.shardParts.clock);
  await db.publish("a", db.now);
  assert.equal(scheduler.isDelivering(), false);
  await db.subscribe();
  assert.equal(scheduler.isDelivering(), true);
});

test("the pump skips many cancelled events in several deliveries", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 1 } });
  // Events with different due times are separate ranges.
  await db.events.publishBatch(
    Array.from({ length: 2500 }, (_, n) => db.event(`e${n}`, db.now + n)),
  );
  await db.advance(2500);
  await db.events.cancel({ topic: "t", prefix: "e" });
  await db.publish("last", db.now);
  const assign = t.mock.method(db.engine.shardParts.topics.model.dispatcher, "assign");
  const { ids } = await db.subscribe();
  await db.waitForIdle();
  assert.deepEqual(ids, ["last"]);
  assert.deepEqual(
    assign.mock.calls.map((call) => call.arguments[1].spans.length),
    [1000, 1000, 500, 1],
  );
});

test("cancelled events do not count as waiting after their delivery was given back", async (t) => {
  const db = await EngineFixture.start(t, { topic: { partitions: 1 } });
  await db.events.createGroup("g", "t");
  await db.events.publishBatch(["a", "b", "c", "d"].map((id) => db.event(id, db.now)));
  await db.events.cancel({ topic: "t", ids: ["a", "c"] });
  const { inbox, member } = await subscribeInbox(db.engine.shardParts.topics.model, {
    batchSize: 9,
  });
  assert.equal(inbox.take(), "b+d@1");
  db.engine.shardParts.topics.model.dispatcher.requeueUnsent(member, [inbox.idOf(0)]);
  assert.equal((await db.events.getGroup("g"))[0]?.lag.get(0), 2);
});

for (const limit of [{ concurrency: 1 }, { ordered: true }]) {
  test(`a backlog is parked in time slices, with ${JSON.stringify(limit)}`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { partitions: 1 } });
    await db.events.limitGroup("g", "t", { perKey: { tag: "user", ...limit } });
    const events = Array.from({ length: 3001 }, (_, n) => {
      const user = n > 0 && n % 600 === 0 ? `quiet-${n}` : "busy";
      return { ...db.event(`e${n}`, db.now), meta: { user } };
    });
    await db.events.publishBatch(events);
    await db.waitForIdle();
    const waiting: (() => void)[] = [];
    const slices = t.mock.method(schedulerOf(db.engine.shardParts.clock), "nextUpkeepSlice", () => {
      return new Promise<void>((resolve) => waiting.push(resolve));
    });
    const inbox = await db.subscribe();
    await db.waitForIdle();
    assert.deepEqual(inbox.ids, ["e0", "e600", "e1200"]);
    slices.mock.restore();
    for (const resume of waiting) resume();
    await db.waitForIdle();
    assert.deepEqual(inbox.ids, ["e0", "e600", "e1200", "e1800", "e2400", "e3000"]);
  });
}

for (const limit of [{ concurrency: 1 }, { ordered: true }]) {
  test(`a parked event is delivered again after ${JSON.stringify(limit)} was removed`, async (t) => {
    const db = await EngineFixture.start(t, { topic: { partitions: 1 } });
    const { dispatcher } = db.engine.shardParts.topics.model;
    await db.events.limitGroup("g", "t", { perKey: { tag: "user", ...limit } });
    for (const id of ["a", "b"]) await db.publish(id, db.now, { meta: { user: "ann" } });
    const inbox = await db.subscribe();
    const open = () => must([...dispatcher.open][0]);
    await db.events.settleEncoded(open().deliveryId, { ok: true });
    await db.waitForIdle();
    await db.events.limitGroup("g", "t", {});
    dispatcher.giveBack(open());
    await db.waitForIdle();
    assert.deepEqual(inbox.ids, ["a", "b", "b"]);
  });
}

test("many groups share a turn's deliveries, and another topic overtakes them", async (t) => {
  const { events, clock } = await openLibrary(t);
  const handled = { news: 0, inTurn: 0, inTurnMax: 0, beforePayment: 0 };
  for (let n = 0; n < 200; n++) {
    events.work({ topic: "news", group: `g${n}`, concurrency: 50 }, () => {
      if (handled.inTurn++ === 0) setImmediate(() => (handled.inTurn = 0));
      handled.inTurnMax = Math.max(handled.inTurnMax, handled.inTurn);
      handled.news++;
    });
  }
  events.work({ topic: "pay" }, () => void (handled.beforePayment = handled.news));
  await clock.advance(1);
  const event = (topic: string, n: number) => ({ topic, id: `e${n}`, payload: "x", in: 0 });
  await events.publishBatch([
    ...Array.from({ length: 50 }, (_, n) => event("news", n)),
    event("pay", 0),
  ]);
  await clock.advance(1000);
  assert.equal(handled.news, 200 * 50);
  assert.ok(handled.inTurnMax < 3 * DELIVERIES_PER_TURN, JSON.stringify(handled));
  assert.ok(handled.beforePayment < 4 * DELIVERIES_PER_TURN, JSON.stringify(handled));
});

for (const work of ["skip", "park"]) {
  test(`many groups that ${work} a backlog share a turn`, async (t) => {
    const { events, clock } = await openLibrary(t);
    const limits = { perKey: { tag: "k", rate: { events: 1, perMs: 1000 } } };
    const groups = Array.from({ length: 60 }, (_, n) => `g${n}`);
    await events.configureTopic("t", { partitions: 1 });
    await events.pauseTopic("t", true);
    for (const group of groups) {
      await events.limitGroup(group, "t", limits);
      events.work({ topic: "t", group }, () => {});
    }
    const event = { topic: "t", payload: "x", meta: { k: "a" } };
    await events.publishBatch(
      Array.from({ length: 800 }, (_, n) => ({ ...event, id: `e${n}`, in: n })),
    );
    await clock.advance(800);
    if (work === "skip") await events.cancel({ topic: "t", prefix: "e" });
    const ranges = { total: 0, inTurn: 0, inTurnMax: 0 };
    const { take } = EventRangeList.prototype;
    t.after(() => (EventRangeList.prototype.take = take));
    EventRangeList.prototype.take = function (this: EventRangeList, countMax) {
      if (ranges.inTurn++ === 0) setImmediate(() => (ranges.inTurn = 0));
      ranges.inTurnMax = Math.max(ranges.inTurnMax, ranges.inTurn);
      ranges.total++;
      return take.call(this, countMax);
    };
    await events.pauseTopic("t", false);
    await clock.advance(1);
    assert.equal(ranges.total, 60 * 800);
    assert.ok(ranges.inTurnMax < 0.8 * ranges.total, JSON.stringify(ranges));
  });
}

test("groups that find nothing to deliver share a turn too", async (t) => {
  const db = await EngineFixture.start(t);
  const { model } = db.engine.shardParts.topics;
  const subscribing = Array.from({ length: 900 }, (_, n) =>
    subscribeInbox(model, { topic: `t${n}` }),
  );
  const groups = (await Promise.all(subscribing)).map(({ member }) => member.group);
  await db.advance(1);
  const runs = new TurnCounter();
  for (const group of groups) {
    model.dispatcher.requestPump(group);
    Object.defineProperty(group, "isWriteFailing", { get: () => void runs.count() });
  }
  await db.advance(1);
  assert.equal(runs.total, groups.length);
  assert.ok(runs.inTurnMax < groups.length, String(runs.inTurnMax));
});
