import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";

/** A transaction is prepared on shard 2, and waits for shard 1, which is paused. */
async function prepared(t: TestContext, maxAttempts = 5) {
  const world = await TopicShards.start(t);
  await world.create("t", 2);
  await world.done(world.events.configureTopic("t", { ackTimeoutMs: 300, maxAttempts }));
  await world.publish("t", 1);
  const { inbox, subscription } = await world.subscribe({ topic: "t", group: "g" });
  await world.done(subscription.release());
  const conversation = world.all.engine(0).converse();
  await world.done(conversation.begin());
  const events = conversation.eventsIn("global");
  await events.ack(must(inbox.deliveries[0]).deliveryId, { result: "done" });
  await events.publish({ topic: "t", id: "next", payload: Buffer.of(0, 255), meta: { n: 1 } });
  await world.done(conversation.namespace("global").keys.set(world.all.keyOn(1), "x"));
  const { clock } = must(world.all.processes[1]);
  clock.pause();
  const committed = conversation.commit("token");
  assert.ok(await world.all.isPending(committed));
  await world.pass(20);
  return { world, committed, resume: () => clock.resume() };
}

test("calls and moves wait for a transaction that is prepared on their topic", async (t) => {
  const { world, committed, resume } = await prepared(t);
  const read = world.events.get("t", "next");
  const again = world.all.connect(2).call(["EVENT.PUBLISH", "t", "next", "IN", "0", "x"]);
  assert.ok(await world.all.isPending(Promise.race([read, again])));
  world.all.shards(0).moveTopic({ namespace: "global", topic: "t", shard: 0 });
  await world.pass(50);
  resume();
  await world.done(committed);
  const { payload, meta } = must(await world.done(read));
  assert.deepEqual([[...payload], { ...meta }], [[0, 255], { n: "1" }]);
  assert.match(String(await world.done(again)), /duplicate,1/);
  assert.equal(await world.waitForMove(), undefined);
});

for (const what of ["a restart", "its timeout", "its last timeout"]) {
  test(`a prepared acknowledgement counts after ${what}`, async (t) => {
    const { world, committed, resume } = await prepared(t, what === "its last timeout" ? 1 : 5);
    await (what === "a restart" ? world.all.kill(2) : world.pass(500));
    resume();
    await world.done(committed);
    if (what === "a restart") await world.all.restart(2);
    const { state, result } = must(await world.done(world.events.result("t", "t-0")));
    assert.deepEqual([state, result], ["acknowledged", "done"]);
    assert.equal(await world.done(world.events.eventState("t", "next")), "ready");
  });
}
