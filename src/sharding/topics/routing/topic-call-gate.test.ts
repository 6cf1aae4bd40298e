import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";
import { TopicCallGate } from "./topic-call-gate.ts";

test("a hold delays new calls on its topic in order, and can wait for running calls", async (t) => {
  const world = await TopicShards.start(t, { count: 2 });
  await world.create("a", 0);
  await world.create("b", 0);
  const a = world.model(0).catalog.get("a");
  const b = world.model(0).catalog.get("b");
  const routes = new TopicCallGate(world.all.shards(0));
  const ran: string[] = [];
  const run = (name: string, topics: (typeof a)[] | undefined, isPublish = false) => {
    void routes.run({ topics: () => topics, isPublish }, async () => ran.push(name));
  };
  let end = (): void => {};
  void routes.run({ topics: () => [a] }, () => new Promise<void>((resolve) => (end = resolve)));
  routes.hold(must(a).id, "publishes");
  run("publish", [b, a], true);
  run("ack", [a]);
  routes.hold(must(a).id, "all");
  run("get", [a]);
  run("list", undefined);
  run("other", [b], true);
  assert.ok(await world.all.isPending(routes.drained(must(a).id)));
  assert.ok(!(await world.all.isPending(routes.drained(must(b).id))));
  end();
  assert.deepEqual(ran, ["ack", "other"]);
  routes.release();
  await world.all.settle();
  assert.deepEqual(ran.slice(2), ["publish", "get", "list"]);
});

test("a call waits for a shard that starts, and fails if that takes too long", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  world.all.kill(1);
  await world.all.settle();
  const published = world.events.publish({ topic: "t", id: "1", payload: "x" });
  await world.all.restart(1);
  assert.equal((await world.done(published)).offset, 0);
  world.all.kill(1);
  await world.all.settle();
  await assert.rejects(world.all.until(world.events.get("t", "1"), 500), /Shard 1 is not running/);
});
