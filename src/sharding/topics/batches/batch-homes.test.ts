import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { ReplicaNode } from "../../../../test/support/replica-node.ts";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { must } from "../../../base/assert.ts";
import { isCronosError } from "../../../base/errors.ts";
import { storedBatchTables } from "../../../models/events/results/batch-rows.ts";
import { lastOutboxKey } from "../../../models/events/results/outbox-rows.ts";
import { sleep } from "../../../ports/sleep.ts";

async function startAtHome(t: TestContext, plan: { seed?: number; delayMsMax?: number } = {}) {
  const world = await TopicShards.start(t, { balancer: "new", scattersGlobal: false, ...plan });
  for (const topic of ["child", "join"])
    await world.done(world.events.configureTopic(topic, { partitions: 1, retentionMs: 60_000 }));
  await moveHome(world, 1);
  return world;
}

async function moveHome(world: TopicShards, shard: number): Promise<void> {
  const { balancer } = world.all.shards(0);
  await world.done(balancer.moveNamespace("global", shard).then(() => balancer.whenReached()));
  await world.waitForMove();
}

function start(world: TopicShards, id: string, { at = 0, topic = "child", join = "join" } = {}) {
  const children = [0, 1].map((n) => ({ topic, id: `${id}-${n}`, payload: "x" }));
  return world.transact(
    (events) => events.startBatch({ id, children, join: { topic: join, id, payload: "x" } }),
    at,
  );
}

async function finishOne(world: TopicShards, at = 0, topic = "child"): Promise<void> {
  const events = world.eventsAt(at);
  const [taken] = await events.takeEncoded({ topic, group: "workers", count: 1, waitMs: 5_000 })
    .taken;
  await events.settleEncoded(must(taken).deliveryId, { ok: true });
}

const tipOf = (world: TopicShards, shard: number) => world.all.engine(shard).shardParts.shard.tip;
const shardsWithBatches = (world: TopicShards) =>
  [0, 1, 2].filter((shard) => storedBatchTables(tipOf(world, shard)).length > 1);

test("a batch runs at its home without the meta shard, and needs no outbox", async (t) => {
  const world = await startAtHome(t);
  const home = world.eventsAt(1);
  await world.done(home.createGroup("workers", "child"));
  const queue = t.mock.method(world.model(1).results.outbox, "queue");
  world.all.kill(0);
  await world.rest(10);
  for (const at of [1, 2]) await world.done(start(world, "b", { at }));
  await assert.rejects(world.done(start(world, "b", { at: 1, join: "child" })), {
    code: "ALREADY_EXISTS",
  });
  for (const at of [1, 2]) await world.done(finishOne(world, at));
  assert.equal(await world.done(home.eventState("join", "b")), "ready");
  assert.equal((await world.done(world.eventsAt(2).getBatch("b")))?.done, 2);
  assert.equal(queue.mock.callCount(), 0);
});

test("batches move with their home, and expire there", async (t) => {
  const world = await startAtHome(t);
  await world.done(start(world, "b"));
  for (const shard of [0, 2]) {
    await world.done(finishOne(world));
    await moveHome(world, shard);
    assert.deepEqual(shardsWithBatches(world), [shard]);
  }
  assert.equal((await world.done(world.events.getBatch("b")))?.done, 2);
  await world.done(world.events.cancel({ topic: "join", ids: ["b"] }));
  await world.pass(70_000);
  assert.deepEqual(shardsWithBatches(world), []);
});

for (const topic of ["child", "new"]) {
  test(`a child counts as cancelled if its topic "${topic}" is deleted and created again`, async (t) => {
    const world = await startAtHome(t, { delayMsMax: 3 });
    await world.done(start(world, "b", { at: 1, topic }));
    await world.done(finishOne(world, 1, topic));
    const { maintenance } = world.model(1).results.batches;
    const paused = t.mock.method(maintenance, "wake", () => {});
    await world.done(world.events.deleteTopic(topic));
    await world.publish(topic, 1);
    paused.mock.restore();
    maintenance.wake();
    await world.rest(500);
    const { done, cancelled } = must(await world.done(world.events.getBatch("b")));
    assert.deepEqual([done, cancelled], [1, 1]);
  });
}

test("batches from before an upgrade stay on the meta shard, beside new ones", async (t) => {
  const world = await startAtHome(t);
  const older = t.mock.method(
    world.all.shards(0).links,
    "supports",
    (name: string) => name !== "homeBatches",
  );
  await world.all.restart(1);
  await world.done(start(world, "old"));
  older.mock.restore();
  await world.done(start(world, "old", { at: 1 }));
  assert.deepEqual(shardsWithBatches(world), []);
  await world.done(start(world, "new", { at: 1 }));
  assert.deepEqual(shardsWithBatches(world), [1]);
  for (let n = 0; n < 4; n++) await world.done(finishOne(world));
  const home = world.eventsAt(1);
  const first = await world.done(home.listBatches({ limit: 1 }));
  const rest = await world.done(home.listBatches({ limit: 1, after: must(first.next) }));
  assert.deepEqual(
    [...first.items, ...rest.items].map(({ id, done }) => `${id} ${done}`),
    ["new 2", "old 2"],
  );
  assert.equal(rest.next, undefined);
  assert.equal(await world.done(home.eventState("join", "old")), "ready");
});

test("a user sees only the batches and children in visible topics", async (t) => {
  const world = await startAtHome(t);
  await world.done(start(world, "b"));
  const seeing = (name: string) => world.eventsAt(2).withTopics((topic) => topic === name);
  assert.equal(await world.done(seeing("child").getBatch("b")), undefined);
  assert.deepEqual(await world.done(seeing("child").listBatches()), { items: [] });
  await assert.rejects(world.done(seeing("child").listBatchChildren({ id: "b" })), {
    code: "NOT_FOUND",
  });
  await assert.rejects(world.done(seeing("join").listBatchChildren({ id: "b" })), {
    code: "PERMISSION_DENIED",
  });
});

test("a follower reads a batch from its replica of the home", async (t) => {
  const world = await startAtHome(t);
  await world.done(start(world, "b"));
  const node = await ReplicaNode.start(t, world.all, 1);
  assert.ok(await node.show());
  const { items } = await world.done(node.engine.events.listBatchChildren({ id: "b" }));
  assert.equal(items.length, 2);
});

for (const seed of seeds(2, 30)) {
  test(`batches start and count once while their home moves and processes die, seed ${seed}`, async (t) => {
    const world = await startAtHome(t, { seed, delayMsMax: 3 });
    const { all } = world;
    const { random } = all;
    const ids = Array.from({ length: 8 }, (_, n) => `b${n}`);
    const repeated = async (call: () => Promise<unknown>): Promise<unknown> => {
      await sleep(all.time, random.below(40));
      return call().catch((error: unknown) =>
        isCronosError(error, "CONFLICT") || isCronosError(error, "UNAVAILABLE")
          ? repeated(call)
          : Promise.reject(error),
      );
    };
    for (const id of ids) {
      const victim = random.below(3);
      await world.done(all.shards(0).balancer.moveNamespace("global", random.below(3)));
      const clients = [0, 1].map(async (n) => {
        const at = (victim + 1 + n) % 3;
        await repeated(() => start(world, id, { at }));
        await repeated(() => world.eventsAt(at).cancel({ topic: "child", ids: [`${id}-${n}`] }));
      });
      await world.done(sleep(all.time, random.below(100)));
      if (random.below(2) === 0)
        await all.restart(victim, random.below(2) === 0 ? "kill" : "power loss");
      all.shards(0).balancer.resume();
      await world.done(Promise.all(clients));
    }
    await all.spreadOver(1);
    for (const shard of [1, 2]) assert.equal(lastOutboxKey(tipOf(world, shard)), undefined);
    assert.deepEqual(shardsWithBatches(world), [0]);
    const { items } = await world.done(world.events.listBatches());
    assert.deepEqual(
      items.map(({ id, cancelled }) => [id, cancelled]),
      ids.toReversed().map((id) => [id, 2]),
    );
    for (const id of ids)
      assert.equal(await world.done(world.events.eventState("join", id)), "ready");
  });
}
