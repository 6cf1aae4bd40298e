import assert from "node:assert/strict";
import { test } from "node:test";
import { LARGE_BATCH_CHILDREN as COUNT, largeBatch } from "../../../../test/support/large-batch.ts";
import { collectItems } from "../../../../test/support/library-database.ts";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";

const start = (world: TopicShards, batch = largeBatch("b")) =>
  world.transact((events) => events.startBatch(batch));

async function storedCount(world: TopicShards): Promise<number> {
  return (await world.done(collectItems(world.events.replay({ topic: "t" })))).length;
}

test("a large batch is published in short operations on the shard of its topic", async (t) => {
  const world = await TopicShards.start(t, { delayMsMax: 2 });
  await world.create("t", 2);
  const published: number[] = [];
  world.model(2).onPublished = (_, events) => published.push(events);
  await world.done(start(world));
  assert.deepEqual(published, [500, 500, 500, 100]);
  await assert.rejects(world.done(start(world, largeBatch("c", "b-7"))), /t\/b-7 already exists/);
  assert.equal(await storedCount(world), COUNT);
  assert.equal(await world.done(world.events.cancel({ topic: "t", prefix: "" })), COUNT);
  await world.rest(1000);
  assert.equal(await world.done(world.events.eventState("joins", "b")), "ready");
});

test("a large batch conflicts if its topic has moved since its ids were checked", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 2);
  const session = world.all.engine(0).converse();
  await world.done(session.begin());
  await world.done(session.eventsIn("global").startBatch(largeBatch("b", "t-0")));
  await world.move("t", 1);
  await world.publish("t", 1);
  await world.move("t", 2);
  await assert.rejects(world.done(session.commit()), { code: "CONFLICT" });
  assert.equal(await storedCount(world), 1);
});

for (const fault of ["kill", "move"]) {
  test(`a large batch is complete or absent after a ${fault} at any moment`, async (t) => {
    const counts = new Set<number>();
    for (let ms = 0, isDone = false; !isDone; ms += 4) {
      const world = await TopicShards.start(t, { delayMsMax: 2 });
      await world.create("t", 2);
      const started = start(world).then(
        () => (isDone = true),
        () => false,
      );
      await world.pass(ms);
      const wasDone: boolean = isDone;
      await (fault === "kill" ? world.all.restart(2) : world.move("t", 1));
      const isAcknowledged = await world.done(started);
      isDone = wasDone;
      const total = (await world.done(world.events.getBatch("b")))?.total ?? 0;
      await world.rest(2000);
      assert.equal(await storedCount(world), total);
      assert.ok(total === COUNT || !isAcknowledged);
      counts.add(total);
    }
    assert.ok(counts.has(COUNT) && (fault === "move" || counts.has(0)));
  });
}
