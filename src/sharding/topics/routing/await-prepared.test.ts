import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { PreparedTransactionStore } from "../../transactions/prepared.ts";

const ids = ["a", "b", "c", "d"];
const poll = { topic: "t", group: "g", count: 10, waitMs: 0 };

/** A transaction is visible on shard 0, and the shards of "t" have not published its events yet. */
async function halfVisible(t: TestContext, homes: readonly number[]) {
  const world = await TopicShards.start(t);
  await world.create("u", 0);
  await world.divide("t", homes);
  await world.done(world.events.createGroup("g", "t"));
  let finish = () => {};
  const mayFinish = new Promise<void>((resolve) => (finish = resolve));
  const original = PreparedTransactionStore.prototype.finish;
  t.mock.method(
    PreparedTransactionStore.prototype,
    "finish",
    function (this: PreparedTransactionStore, ...args: Parameters<typeof original>) {
      return mayFinish.then(() => original.apply(this, args));
    },
  );
  const committed = world.transact(async (tx) => {
    for (const topic of ["t", "u"])
      for (const id of ids) await tx.publish({ topic, id, payload: "1" });
  });
  await world.pass(50);
  assert.ok(await world.done(world.events.get("u", "a")));
  const end = async () => {
    await world.pass(50);
    finish();
    await world.done(committed);
  };
  return { world, end };
}

async function replayedIds(world: TopicShards, at: number) {
  const found: string[] = [];
  for await (const { id } of world.eventsAt(at).replay({ topic: "t" })) found.push(id);
  return found.sort();
}

for (const homes of [[1], [1, 2]]) {
  test(`reads see a transaction that another shard shows, with shards ${homes.join()}`, async (t) => {
    const { world, end } = await halfVisible(t, homes);
    const { events } = world;
    const monitor = world.all.engine(0).monitors.of("global");
    const read = () =>
      Promise.all([
        replayedIds(world, 0),
        replayedIds(world, 1),
        events.listTopics(),
        events.listPartitions(),
        events.listGroups(),
        events.getGroup("g"),
        events.schedulerStatus(),
        monitor.search({ topic: "t" }),
        monitor.eventDetails("t", "a"),
      ]);
    const early = read();
    await end();
    const found = await world.done(early);
    assert.deepEqual(found[0], ids);
    assert.deepEqual(found, await world.done(read()));
  });

  test(`a poll gets such events unless it is cancelled, with shards ${homes.join()}`, async (t) => {
    const { world, end } = await halfVisible(t, homes);
    const cancelled = world.events.takeEncoded(poll);
    await world.pass(10);
    cancelled.cancel();
    const { taken } = world.events.takeEncoded(poll);
    await end();
    assert.deepEqual(await world.done(cancelled.taken), []);
    assert.equal((await world.done(taken)).length, ids.length);
  });
}

test("overviews and listings of other topics do not wait", async (t) => {
  const { world, end } = await halfVisible(t, [1]);
  const monitor = world.all.engine(0).monitors.of("global");
  const others = world.events.withTopics((topic) => topic !== "t");
  const reads = Promise.all([monitor.topics(["t"]), others.listTopics()]);
  await world.pass(50);
  assert.equal(await world.all.isPending(reads), false);
  await end();
});

test("topics can be listed while a commit is stuck", async (t) => {
  const { world, end } = await halfVisible(t, [1]);
  assert.equal((await world.done(world.events.listTopics())).length, 2);
  await end();
});
