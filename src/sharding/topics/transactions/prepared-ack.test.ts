/** Tests the changes that take several operations against an acknowledgement that is prepared. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";

const topic = "t";
type Action = "cancel" | "move";

/** The acknowledgement of "t-0" is prepared on shard 2, and waits for shard 1, which is paused. */
async function preparedAck(t: TestContext, ackTimeoutMs = 30_000) {
  const world = await TopicShards.start(t);
  await world.create(topic, 2);
  await world.done(world.events.configureTopic(topic, { ackTimeoutMs }));
  await world.publish(topic, 1);
  const { inbox } = await world.subscribe({ topic, group: "g" });
  const conversation = world.all.engine(0).converse();
  await world.done(conversation.begin());
  await conversation.eventsIn("global").ack(must(inbox.deliveries[0]).deliveryId);
  await world.done(conversation.namespace("global").keys.set(world.all.keyOn(1), "x"));
  const { clock: blocker } = must(world.all.processes[1]);
  blocker.pause();
  const committed = conversation.commit();
  await world.pass(20);
  return { world, inbox, blocker, committed };
}

/** Each starts a change, and returns a function that gives the number of changed events. */
const changes = {
  "a call that has begun": async (world: TopicShards, action: Action, at: number) => {
    const change = action === "cancel" ? { kind: action } : ({ kind: "reschedule", at } as const);
    const counts = world.model(2).changes.changeAll({ topic, prefix: "t-" }, change);
    return async () => (await world.done(counts)).changed;
  },
  "a task's step that has begun": async (world: TopicShards, action: Action, at: number) => {
    const { id: topicId, namespaceId } = world.model(2).catalog.get(topic);
    const begun = { id: 1, user: "", state: "running", scanned: 0, matched: 0 } as const;
    const request = { action, filter: { topic }, at, topicId, namespaceId, createdAt: at };
    const step = world.all.engine(2).monitors.local.step({ ...begun, ...request, sample: [] });
    return async () => (await world.done(step)).count;
  },
};

for (const [name, start] of Object.entries(changes)) {
  for (const action of ["cancel", "move"] as const) {
    test(`${name} does not ${action} an event whose acknowledgement is prepared`, async (t) => {
      const { world, inbox, blocker, committed } = await preparedAck(t);
      const countChanged = await start(world, action, world.all.time.now() + 50);
      await world.pass(200);
      blocker.resume();
      await world.done(committed);
      await world.pass(1000);
      assert.equal(await countChanged(), 0);
      assert.deepEqual([inbox.ids, inbox.notifications], [["t-0"], []]);
    });

    test(`${name} does ${action} the event after that transaction is aborted`, async (t) => {
      const { world, committed } = await preparedAck(t);
      const countChanged = await start(world, action, world.all.time.now() + 50);
      const aborted = assert.rejects(committed);
      await world.all.kill(1);
      await world.done(aborted);
      await world.pass(1000);
      assert.equal(await countChanged(), 1);
    });
  }
}

test("a second delivery cannot commit beside an acknowledgement that is prepared", async (t) => {
  const { world, inbox, blocker, committed } = await preparedAck(t, 500);
  await world.pass(3000);
  const { deliveryId } = must(inbox.deliveries[1]);
  const second = assert.rejects(
    world.transact((events) => events.ack(deliveryId)),
    { code: "NOT_FOUND" },
  );
  await world.pass(100);
  blocker.resume();
  await world.done(Promise.all([committed, second]));
});
