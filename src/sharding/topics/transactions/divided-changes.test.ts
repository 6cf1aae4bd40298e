import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";
import { CronosError } from "../../../base/errors.ts";
import { CommittedChangeApplier } from "./committed-changes.ts";

const COUNT = 12;
const cancel = "EVENT.CANCEL t PREFIX t";
const reschedule = "EVENT.RESCHEDULE t IN 9000000 PREFIX t";

async function start(t: TestContext, dueMs = 1e6) {
  const world = await TopicShards.start(t);
  await world.divide("t", [1, 2]);
  await world.publish("t", COUNT, { in: dueMs });
  const latest = world.all.time.now() + dueMs;
  const unchanged = async (): Promise<number> => {
    const { items } = await world.done(world.events.listPending({ topic: "t" }));
    return items.filter(({ at }) => at <= latest).length;
  };
  return { world, all: world.all, unchanged };
}

for (const command of [cancel, reschedule]) {
  test(`${command} changes all events or none if a shard is killed`, async (t) => {
    const { world, all, unchanged } = await start(t);
    must(all.processes[2]).clock.pause();
    const replied = Promise.allSettled([all.connect(0).call(command)]);
    await world.pass(50);
    await all.restart(2);
    await world.done(replied);
    assert.equal((await unchanged()) % COUNT, 0);
  });
}

test("a cancel returns and counts the events of all shards, even after a long finish", async (t) => {
  const { world, all, unchanged } = await start(t);
  const counted = t.mock.method(all.engine(0), "countCancelledEvents").mock;
  const finish = t.mock.method(CommittedChangeApplier.prototype, "finish", () => {
    throw new CronosError("UNAVAILABLE", "The write failed");
  });
  const reply = all.connect(1).call(cancel);
  await world.pass(15_000);
  assert.equal(world.model(1).catalog.get("t").delayedChanges, undefined);
  finish.mock.restore();
  assert.equal(await world.done(reply), String(COUNT));
  assert.equal(await unchanged(), 0);
  assert.deepEqual(counted.calls[0]?.arguments, [COUNT]);
  assert.equal(all.engine(0).users.changes.oldest()?.operation, "cancelled events");
});

test("a topic continues if the process of a waiting change is killed", async (t) => {
  const { world, all } = await start(t, 200);
  await world.done(all.connect(0).call("BEGIN EXCLUSIVE"));
  void Promise.allSettled([all.connect(0).call(cancel)]);
  await world.pass(50);
  assert.ok(world.model(2).catalog.get("t").delayedChanges);
  await all.restart(0);
  const { inbox } = await world.subscribe({ topic: "t", group: "g", credits: 100 });
  await world.pass(1000);
  assert.equal(inbox.ids.length, COUNT);
});

test("a reschedule that exceeds a transaction runs in parts", async (t) => {
  const { world, all, unchanged } = await start(t);
  const bytes = Math.ceil(all.engine(1).shardParts.shard.operationBytesMax / 200);
  for (let from = 0; from < 500; from += 10)
    await world.publish("t", 10, { from: COUNT + from, bytes, in: 1e5 });
  assert.equal(await world.done(all.connect(0).call(reschedule)), String(COUNT + 500));
  assert.equal(await unchanged(), 0);
});

test("events do not overtake a cancel that waits for a slow shard", async (t) => {
  const { world, all } = await start(t, 200);
  const { inbox } = await world.subscribe({ topic: "t", group: "g" });
  const { clock } = must(all.processes[1]);
  const reply = all.connect(0).call(cancel);
  clock.pause();
  await world.pass(400);
  assert.deepEqual(inbox.ids, []);
  clock.resume();
  assert.equal(await world.done(reply), String(COUNT));
});
