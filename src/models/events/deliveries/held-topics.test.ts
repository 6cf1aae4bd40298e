/** Each kind of hold stops each way of getting an event, and its end resumes the deliveries. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { latch } from "../../../../test/support/library-database.ts";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";
import type { EventsModel } from "../events-model.ts";
import { TopicHolds } from "../topic-holds.ts";
import type { Topic } from "../topics/topic.ts";

const DUE_MS = 200;
const target = { topic: "workflow.w", group: "g" };

/** Each function returns the function that ends its hold. */
const holds: Record<string, (model: EventsModel, topic: Topic) => () => void> = {
  "a sliced commit": (model, topic) => {
    const held = new TopicHolds(model, []);
    held.hold(topic.id);
    return () => held.release();
  },
  "an overdue transaction": (model, topic) => {
    model.dispatcher.isStopped = () => true;
    return () => {
      model.dispatcher.isStopped = undefined;
      model.resume(topic);
    };
  },
  "a delayed change": (model, topic) => {
    const call = latch();
    model.delayDueWork(topic.ref, call.opened);
    return call.open;
  },
};

/** Makes an event due in DUE_MS, and returns a function that counts its deliveries. */
type Consumer = (world: TopicShards) => Promise<() => number | Promise<number>>;

function publish(world: TopicShards, delayMs = DUE_MS) {
  return world.publish(target.topic, 1, { from: delayMs, in: delayMs, meta: { key: "k" } });
}

const pushed: Consumer = async (world) => {
  const { inbox } = await world.subscribe(target);
  await publish(world);
  return () => inbox.ids.length;
};

function limited(limit: { ordered: true } | { concurrency: number }): Consumer {
  return async (world) => {
    const perKey = { tag: "key", ...limit };
    await world.done(world.events.limitGroup(target.group, target.topic, { perKey }));
    return pushed(world);
  };
}

const consumers: Record<string, Consumer> = {
  "a subscription": pushed,
  "an ordered group": limited({ ordered: true }),
  "a group with a limit per key": limited({ concurrency: 1 }),
  "a poll": async (world) => {
    const take = () => world.events.takeEncoded({ ...target, count: 1, waitMs: 0 }).taken;
    await world.done(take());
    await publish(world);
    return async () => (await world.done(take())).length;
  },
  "a blocking poll": async (world) => {
    let count = 0;
    const { taken } = world.events.takeEncoded({ ...target, count: 1, waitMs: 60_000 });
    void taken.then(({ length }) => (count = length));
    await publish(world);
    return () => count;
  },
  "a retry": async (world) => {
    const { inbox } = await world.subscribe(target);
    await publish(world, 0);
    await world.pass(20);
    const outcome = { ok: false, error: "failed", delayMs: DUE_MS } as const;
    await world.done(world.events.settleEncoded(must(inbox.deliveries[0]).deliveryId, outcome));
    return () => inbox.ids.length - 1;
  },
  "the start of a run": async (world) => {
    const { inbox } = await world.subscribe(target);
    await world.done(
      world.events.startRun({ topic: target.topic, id: "r", input: "1", in: DUE_MS }),
    );
    return () => inbox.ids.length;
  },
};

for (const [cause, hold] of Object.entries(holds)) {
  for (const [name, consume] of Object.entries(consumers)) {
    test(`${name} waits for ${cause}`, async (t) => {
      const world = await TopicShards.start(t, { count: 1 });
      await world.done(world.events.configureTopic(target.topic, { partitions: 1 }));
      const delivered = await consume(world);
      const release = hold(world.model(0), world.model(0).catalog.get(target.topic));
      await world.pass(2 * DUE_MS);
      assert.equal(await delivered(), 0);
      release();
      await world.pass(20);
      assert.equal(await delivered(), 1);
    });
  }
}
