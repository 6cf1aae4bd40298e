import assert from "node:assert/strict";
import { test } from "node:test";
import { ReplicaNode } from "../../../test/support/replica-node.ts";
import { Inbox, TopicShards } from "../../../test/support/sharded-topics.ts";
import type { NamespaceEventsApi } from "../../engine/events/events-service.ts";
import { schedulerOf } from "../../ports/scheduler.ts";

async function all(events: NamespaceEventsApi, onEvent = async () => {}): Promise<unknown[]> {
  const replayed = [];
  for await (const { id } of events.replay({ topic: "divided" })) {
    if (replayed.push(id) === 1) await onEvent();
  }
  const pending = await events.listPending({ topic: "divided", limit: 7 });
  const topics = (await events.listTopics()).toSorted((a, b) => a.createdAt - b.createdAt);
  return [topics, await events.get("whole", "whole-3"), pending, replayed];
}

test("replicas serve the same topic reads as the leaders, and refuse changes", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("whole", 1);
  await world.divide("divided", [0, 1, 2, 1]);
  await world.publish("whole", 5, { in: 600_000 });
  await world.publish("divided", 4_500, { in: 600_000 });
  const node = await ReplicaNode.start(t, world.all, 1);
  const { events } = node.engine;
  assert.ok(await node.show());
  const wanted = await world.done(all(world.events));
  assert.deepEqual(await world.done(all(events)), wanted);
  assert.equal((await world.done(node.engine.stats())).eventsPending, 4_505);

  const refused = [
    () => events.publish({ topic: "whole", id: "new", payload: "x" }),
    () => events.cancelEvents({ topic: "whole", ids: ["whole-3"] }),
    () => events.pauseTopic("divided", true),
    () => events.subscribeEncoded({ topic: "whole", group: "g" }, new Inbox()),
  ];
  for (const call of refused)
    await assert.rejects(world.done<unknown>(call()), /This node is a follower/);
  assert.deepEqual(await world.done(all(world.events)), wanted);

  await world.all.engine(0).keys.set(world.all.keyOn(0), "1");
  await node.catchUp();
  const refresh = async (): Promise<void> => node.engine.refresh();
  assert.deepEqual(await world.done(all(events, refresh)), wanted, "a replay outlives a refresh");
});

test("replicas serve no reads while they disagree about a topic's location", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  const node = await ReplicaNode.start(t, world.all);
  await world.move("t", 2);
  assert.ok(await node.show());
  await node.catchUp(1);
  assert.equal(await node.show(), false);
  await node.catchUp(0);
  assert.equal(await node.show(), false);
  await node.catchUp(2);
  assert.ok(await node.show());
});

test("a topic that leaves a replica after the refresh is not reported as empty", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.publish("t", 3, { in: 600_000 });
  const node = await ReplicaNode.start(t, world.all, 1);
  assert.ok(await node.show());
  await world.move("t", 2);
  const { events } = node.engine;
  const reads = [
    () => events.listPending({ topic: "t" }),
    () => events.get("t", "t-1"),
    () => events.listTopics(),
    () => events.replay({ topic: "t" })[Symbol.asyncIterator]().next(),
  ];
  for (const read of reads) await assert.rejects(world.done<unknown>(read()), /is moving between/);
});

test("a topic that has arrived at a replica is not reported as empty until it is loaded", async (t) => {
  const world = await TopicShards.start(t);
  for (let n = 0; n < 40; n++) await world.create(`other${n}`, 0);
  await world.create("t", 1);
  await world.publish("t", 3, { in: 600_000 });
  const node = await ReplicaNode.start(t, world.all);
  await world.move("t", 0);
  await node.catchUp();
  const { events } = node.engine;
  const refreshed = node.engine.refresh();
  assert.ok(refreshed !== undefined);
  await assert.rejects(world.done(events.listPending({ topic: "t" })), /is moving between/);
  await world.done(refreshed);
  assert.equal((await world.done(events.listPending({ topic: "t" }))).items.length, 3);
});

test("the statistics keep the backlog of a replica while it loads its topics", async (t) => {
  const world = await TopicShards.start(t);
  for (let n = 0; n < 40; n++) await world.create(`other${n}`, 1);
  await world.create("t", 1);
  await world.publish("t", 3, { in: 600_000 });
  const node = await ReplicaNode.start(t, world.all);
  const pending = async () => (await world.done(node.engine.stats())).eventsPending;
  assert.equal(await pending(), 3);

  await world.publish("t", 1, { from: 3, in: 600_000 });
  const resumes: (() => void)[] = [];
  const pause = () => new Promise<void>((resume) => resumes.push(resume));
  const slices = t.mock.method(schedulerOf(world.all.time), "nextUpkeepSlice", pause);
  await node.follow(1);
  assert.equal(await pending(), 3);
  slices.mock.restore();
  for (const resume of resumes) resume();
  assert.equal(await pending(), 4);
});
