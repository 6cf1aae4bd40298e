/** Reused ids of batches, children and joins, with the home and both topics on different shards. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";

/** The first check for expiry comes after a minute, and the next after the retention time. */
const FIRST_CHECK_MS = 60_000;

async function startApart(t: TestContext) {
  const world = await TopicShards.start(t, { balancer: "new", scattersGlobal: false });
  const { balancer } = world.all.shards(0);
  const settings = { partitions: 1, retentionMs: 3_600_000, dedupTtlMs: 1000 };
  for (const topic of ["child", "join"]) {
    await world.done(world.events.configureTopic(topic, settings));
    await world.done(world.events.createGroup("workers", topic));
  }
  await world.done(balancer.moveNamespace("global", 1).then(() => balancer.whenReached()));
  await world.waitForMove();
  await world.move("child", 0);
  await world.move("join", 2);
  const start = (id: string, child: string, delayMs = 0) => {
    const children = [{ topic: "child", id: child, payload: "x", in: delayMs }];
    const join = { topic: "join", id: "j", payload: "x" };
    return world.done(world.transact((events) => events.startBatch({ id, children, join })));
  };
  const finish = async (topic: string, ok = true) => {
    const request = { topic, group: "workers", count: 1, waitMs: 5_000 };
    const [taken] = await world.done(world.events.takeEncoded(request).taken);
    const outcome = ok ? { ok } : { ok, isFinal: true, error: "No" };
    await world.done(world.events.settleEncoded(must(taken).deliveryId, outcome));
    await world.rest(100);
  };
  const stateOf = (topic: string, id: string) => world.done(world.events.eventState(topic, id));
  return { world, start, finish, stateOf };
}

test("a batch ignores a redriven event with its child's id, also after their topic has moved", async (t) => {
  const { world, start, finish, stateOf } = await startApart(t);
  await world.done(world.events.publish({ topic: "child", id: "c", payload: "x" }));
  await finish("child", false);
  await world.rest(2000);
  await start("b", "c", 3000);
  await world.move("child", 2);
  await world.done(world.events.redriveDeadLetters({ topic: "child" }));
  await finish("child");
  assert.equal(await stateOf("join", "j"), "pending");
  await finish("child");
  assert.equal(await stateOf("join", "j"), "ready");
});

test("a batch does not release another batch's join on another shard", async (t) => {
  const { world, start, finish, stateOf } = await startApart(t);
  await start("a", "a");
  await world.done(world.events.cancel({ topic: "join", ids: ["j"] }));
  await start("b", "b");
  await finish("child");
  assert.equal(await stateOf("join", "j"), "pending");
  await finish("child");
  assert.equal(await stateOf("join", "j"), "ready");
});

test("a batch's id is free as soon as its join has expired on another shard", async (t) => {
  const { world, start, finish, stateOf } = await startApart(t);
  await start("b", "first");
  await finish("child");
  await world.pass(FIRST_CHECK_MS + 1000);
  await start("b", "duplicate");
  assert.equal(await stateOf("child", "duplicate"), undefined);
  await finish("join");
  await world.done(world.events.configureTopic("join", { retentionMs: 1000 }));
  await world.pass(70_000);
  assert.equal(await world.done(world.events.result("join", "j")), undefined);
  assert.equal((await world.done(world.events.getBatch("b")))?.done, 1);
  await start("b", "second");
  assert.deepEqual(
    [await stateOf("child", "second"), await stateOf("join", "j")],
    ["ready", "pending"],
  );
});

test("a batch's id is free if its join's topic was deleted and is now divided", async (t) => {
  const { world, start, finish, stateOf } = await startApart(t);
  await start("b", "first");
  await finish("child");
  await world.pass(FIRST_CHECK_MS + 1000);
  await world.done(world.events.deleteTopic("join"));
  await world.divide("join", [1, 2]);
  const children = [{ topic: "child", id: "second", payload: "x" }];
  const join = { topic: "other", id: "j", payload: "x" };
  await world.done(world.transact((events) => events.startBatch({ id: "b", children, join })));
  assert.equal(await stateOf("child", "second"), "ready");
});
