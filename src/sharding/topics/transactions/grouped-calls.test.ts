import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  callOnEachRun,
  createRuns,
  groupedCalls,
  groupedTopics,
  summaryOfRuns,
  unchangedRuns,
  watchGroups,
} from "../../../../test/support/grouped-calls.ts";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { Scheduler } from "../../../ports/scheduler.ts";

/** The runs are on shard 1. A call on topic "u" makes that shard prepare, and the meta shard decide. */
async function start(t: TestContext) {
  const world = await TopicShards.start(t, { count: 2 });
  for (const topic of groupedTopics) await world.create(topic, 1);
  await world.create("u", 0);
  await world.done(createRuns(world.eventsAt(1)));
  return { world, applied: watchGroups(t), summary: () => world.done(summaryOfRuns(world.events)) };
}

for (const [name, [after, call]] of Object.entries(groupedCalls)) {
  test(`${name} calls are grouped on their home shard, without a prepare`, async (t) => {
    const { world, applied, summary } = await start(t);
    await world.done(world.all.shards(0).balancer.moveNamespace("global", 1));
    await world.done(world.transact((tx) => callOnEachRun(tx, call), 1));
    assert.deepEqual([await summary(), applied], [after, [true]]);
  });

  test(`grouped ${name} calls follow the decision of another shard, also after a restart`, async (t) => {
    const { world, applied, summary } = await start(t);
    const commit = (at: number) =>
      world.done(
        world.transact(async (tx) => {
          await callOnEachRun(tx, call);
          await tx.reschedule({ topic: "u", ids: ["u"] }, at);
        }),
      );
    await assert.rejects(commit(-1), { code: "INVALID_ARGUMENT" });
    assert.deepEqual([await summary(), applied.splice(0)], [unchangedRuns, [true]]);
    const { drafts } = world.all.engine(1).shardParts.shard;
    const build = drafts.build.bind(drafts);
    t.mock.method(drafts, "build", (...args: Parameters<typeof build>) => {
      if (applied.length > 0) queueMicrotask(() => void world.all.kill(1));
      return build(...args);
    });
    await commit(world.all.time.now());
    await world.all.restart(1);
    assert.deepEqual([await summary(), applied], [after, [true, true]]);
  });
}

test("each shard of a divided topic groups its cancels and reschedules", async (t) => {
  const world = await TopicShards.start(t, { count: 2 });
  await world.divide("t", [0, 1]);
  await world.publish("t", 30, { in: 1e7 });
  const applied = watchGroups(t);
  await world.done(
    world.transact(async (tx) => {
      for (let n = 0; n < 10; n++) await tx.cancel({ topic: "t", ids: [`t-${n}`] });
      for (let n = 5; n < 20; n++)
        await tx.reschedule({ topic: "t", ids: [`t-${n}`] }, world.all.time.now());
    }),
  );
  assert.equal((await world.done(world.events.listPending({ topic: "t" }))).items.length, 10);
  assert.equal(await world.done(world.events.cancel({ topic: "t", prefix: "" })), 20);
  assert.deepEqual([...new Set(applied)], [true]);
});

test("the prepare, decision and finish of a commit are named with its client", async (t) => {
  const { world } = await start(t);
  t.mock.getter(Scheduler.prototype, "requestOrigin", () => "10.0.0.1:5", { times: 1 });
  const name = t.mock.method(Scheduler.prototype, "nameIfUnnamed");
  await world.done(
    world.transact(async (tx) => {
      await tx.cancel({ topic: "workflow.a", ids: ["r1"] });
      await tx.publish({ topic: "u", id: "u", payload: "1" });
    }),
  );
  const names = name.mock.calls.map((call) => call.arguments.join(" "));
  // The other names are those of the calls between the shards.
  const commits = names.filter((each) => each.startsWith("commit "));
  assert.deepEqual(commits, Array(3).fill("commit 10.0.0.1:5"));
});
