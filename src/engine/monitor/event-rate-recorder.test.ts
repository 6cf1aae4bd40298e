import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { EngineFixture, T0 } from "../../../test/support/engine-fixture.ts";
import { Inbox, TopicShards } from "../../../test/support/sharded-topics.ts";
import { CronosError } from "../../base/errors.ts";
import { DiskReserve } from "../../shard/disk-reserve.ts";
import { RATE_POINTS_PER_INTERVAL_MAX } from "./event-rate-recorder.ts";

test("rates without a topic are the sum over the namespace, of any number of topics", async (t) => {
  const db = await EngineFixture.start(t);
  const { engine } = db;
  await engine.namespaces.create("other");
  const groups = Array.from({ length: RATE_POINTS_PER_INTERVAL_MAX }, (_, at) => `g${at}`);
  await db.publish("first", T0);
  await Promise.all(groups.map((group) => db.events.createGroup(group, "t")));
  engine.monitors.recordRates(10_000);
  for (const topic of ["u", "v"]) await db.publish("x", T0 + 60_000, { topic });
  await engine.eventsOf("other").publish(db.event("x", T0 + 60_000));
  await db.advance(10_000);
  for (;;) {
    await db.advance(1);
    const rates = await engine.monitors.of("global").rates({ from: T0, to: T0 + 10_000, bins: 1 });
    if (rates.pending[0] === 0) continue;
    return assert.deepEqual([rates.published, rates.pending], [[0.2], [2]]);
  }
});

test("the sum follows topics that have only had pending events for a while", async (t) => {
  const db = await EngineFixture.start(t);
  const { engine } = db;
  const groups = Array.from({ length: RATE_POINTS_PER_INTERVAL_MAX }, (_, at) => `g${at}`);
  await db.publish("first", T0);
  await Promise.all(groups.map((group) => db.events.createGroup(group, "t")));
  await db.publish("x", T0 + 35_000, { topic: "u" });
  for (const id of ["x", "y"]) await db.publish(id, T0 + 900_000, { topic: "v" });
  engine.monitors.recordRates(10_000);
  /** Returns the pending events at the end of the next interval, and those published in it. */
  const next = async () => {
    const from = db.clock.now() - (db.clock.now() % 10_000);
    await db.advance(from + 10_000 - db.clock.now());
    for (;;) {
      await db.advance(1);
      const rates = await engine.monitors.of("global").rates({ from, to: from + 10_000, bins: 1 });
      if (rates.pending[0] !== 0) return [rates.pending[0], 10 * (rates.published[0] ?? 0)];
    }
  };
  for (const pending of [3, 3, 3, 2, 2]) assert.deepEqual(await next(), [pending, 0]);
  await db.events.cancel({ topic: "v", ids: ["x"] });
  await db.publish("z", T0 + 900_000, { topic: "v" });
  assert.deepEqual(await next(), [2, 1]);
  assert.deepEqual(await next(), [2, 0]);
  await db.events.cancel({ topic: "v", ids: ["y"] });
  assert.deepEqual(await next(), [1, 0]);
});

/** Returns a function that makes the disk full, or gives it space again. */
function mockFullDisk(t: TestContext): (isFull: boolean) => void {
  let cause: CronosError | undefined;
  t.mock.getter(DiskReserve.prototype, "cause", () => cause);
  t.mock.getter(DiskReserve.prototype, "consumerRoomBytes", () => 1e6);
  return (isFull) => (cause = isFull ? new CronosError("DISK_FULL", "Disk is full") : undefined);
}

for (const shard of [0, 1]) {
  test(`the counts of shard ${shard} during a full disk are added to the next point`, async (t) => {
    const world = await TopicShards.start(t, { count: shard + 1 });
    const { monitors } = world.all.engine(0);
    if (shard > 0) await world.create("t", shard);
    await world.publish("t", 3);
    const inbox = new Inbox();
    const request = { topic: "t", group: "g", batchSize: 1, credits: 3, handlers: 3 };
    const subscription = await world.done(world.events.subscribeEncoded(request, inbox));
    const setFull = mockFullDisk(t);
    const from = world.all.time.now();
    monitors.recordRates(1000);
    await world.pass(2000);
    setFull(true);
    for (const { deliveryId } of inbox.deliveries) {
      await world.done(subscription.ack(deliveryId));
      await world.pass(1500);
    }
    setFull(false);
    await world.pass(3000);
    const query = { from, to: world.all.time.now(), bins: 100 };
    const { acknowledged, out } = await world.done(monitors.of("global").rates(query));
    assert.deepEqual(acknowledged.filter(Boolean), [3]);
    assert.equal(out[acknowledged.indexOf(3)], 0, "Sampled values are not carried over");
  });
}
