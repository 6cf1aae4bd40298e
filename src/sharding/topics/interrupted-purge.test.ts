import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { must } from "../../base/assert.ts";
import { topicRef } from "../../models/events/messages/topic-ref.ts";
import { areTopicsBeingPurged } from "../../models/events/results/topic-purge.ts";

const parent = { topic: "workflow.parent", id: "p" };
const join = { topic: "join", id: "j", payload: "x" };

/** The first step of a purge deletes the topic of the children, but not of the join and the parent. */
async function start(world: TopicShards, homes: Readonly<Record<string, number>>) {
  const engine = world.all.engine(0);
  await world.done(engine.namespaces.create("a"));
  const { events } = engine.namespace("a");
  const names = ["children", ...Array.from({ length: 50 }, (_, n) => `other${n}`)];
  for (const name of [...names, join.topic, parent.topic])
    await world.done(events.configureTopic(name, { partitions: 1 }));
  const children = [{ topic: "children", id: "c", payload: "x" }];
  await world.done(
    engine.transactAsync((tx) => tx.eventsIn("a").startBatch({ id: "b", children, join })),
  );
  await world.done(events.startRun({ ...parent, input: "1" }));
  const deliveries = events.subscribe({ topic: parent.topic, group: "workers" });
  const iterator = deliveries[Symbol.asyncIterator]();
  const { deliveryId } = must((await world.done(iterator.next())).value);
  const claimed = await world.done(events.claimRun({ topic: parent.topic, deliveryId }));
  assert.ok(claimed.status === "claimed");
  const job = { topic: "children", id: "job", input: "1" };
  const steps = [{ name: "job", kind: "job", state: "waiting", start: job } as const];
  const save = { topic: parent.topic, deliveryId, revision: claimed.revision, steps };
  await world.done(events.saveRun({ ...save, waits: [], wait: {} }));
  await world.done(must(iterator.return?.()));
  for (const [topic, shard] of Object.entries(homes))
    if (shard !== 0) await world.move(topic, shard, "a");
  const { id } = must(engine.shardParts.namespaces.findNewest("a"));
  await world.done(engine.namespaces.remove("a"));
  return id;
}

for (const [children, others] of [
  [0, 0],
  [1, 2],
] as const) {
  test(`an interrupted purge runs no join and no parent on shard ${others}`, async (t) => {
    const world = await TopicShards.start(t);
    const id = await start(world, { children, [join.topic]: others, [parent.topic]: others });
    const { shard, namespaces } = world.all.engine(0).shardParts;
    const offsets = () =>
      [join, parent].map(({ topic }) => {
        const { partitions } = world.model(others).catalog.get(topicRef(id, topic));
        return partitions.map(({ nextOffset, pending }) => [nextOffset, pending]);
      });
    const before = offsets();
    const execute = shard.execute.bind(shard);
    const stopping = t.mock.method(shard, "execute", (...args: Parameters<typeof execute>) => {
      return areTopicsBeingPurged(shard.tip, id) ? new Promise(() => {}) : execute(...args);
    });
    void namespaces.purge("a");
    await world.rest(100);
    assert.equal(world.model(children).catalog.find(topicRef(id, "children")), undefined);
    world.all.kill(0);
    stopping.mock.restore();
    await world.all.restart(0);
    await world.rest(2_000);
    assert.deepEqual(offsets(), before);
    await world.done(world.all.engine(0).namespaces.purge("a"));
    await world.rest(100);
    assert.deepEqual(
      [0, 1, 2].map((each) => world.model(each).catalog.size),
      [0, 0, 0],
    );
    assert.equal(areTopicsBeingPurged(world.all.engine(0).shardParts.shard.tip, id), false);
  });
}
