import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../../test/support/sharded-topics.ts";
import { must } from "../../../base/assert.ts";
import type { CronosError } from "../../../base/errors.ts";

for (const isKilled of [false, true]) {
  test(`a change of more events than fit into one operation completes, killed: ${isKilled}`, async (t) => {
    const world = await TopicShards.start(t);
    await world.create("t", 1);
    for (let from = 0; from < 36; from++) await world.publish("t", 1, { from, bytes: 1_000_000 });
    const committed = world.transact(async (events) => {
      await events.publish({ topic: "t", id: "first", payload: "x" }, { allowDuplicate: true });
      await events.reschedule({ topic: "t", prefix: "t-" }, world.all.time.now() + 1e7);
      await events.publish({ topic: "t", id: "t-last", payload: "x" });
    });
    await world.done(committed);
    if (isKilled) await world.all.restart(1);
    assert.equal(await world.done(world.events.eventState("t", "t-last")), "ready");
    const { eventsPending } = await world.done(world.all.engine(0).stats());
    const first = { topic: "t", ids: ["first"] };
    assert.deepEqual([eventsPending, await world.done(world.events.cancel(first))], [36, 1]);
  });
}

test("a group that replaces more events than fit into one operation completes", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 1);
  await world.create("u", 0);
  // A cancel rewrites the block, and each has a large event too.
  const ids = Array.from({ length: 40 }, (_, at) => `t-${at}`);
  for (const id of ids) {
    const large = { topic: "t", id: `${id}-large`, payload: Buffer.alloc(900_000), in: 1e7 };
    const events = [{ ...large, id, payload: "x" }, large];
    const meta = { partition_key: id };
    await world.done(world.events.publishBatch(events.map((event) => ({ ...event, meta }))));
  }
  const changeOne = t.mock.method(world.model(1), "publishReplacing");
  const committed = world.transact(async (events) => {
    await events.publish({ topic: "u", id: "u", payload: "x" });
    for (const id of ids) await events.publish({ topic: "t", id, payload: "x" }, { replace: true });
  });
  await world.done(committed);
  assert.equal(await world.done(world.events.eventState("t", "t-39")), "ready");
  assert.ok(changeOne.mock.callCount() > ids.length);
  assert.equal((await world.done(world.all.engine(0).stats())).eventsPending, ids.length);
  assert.equal(await world.done(world.events.cancel({ topic: "t", ids })), ids.length);
});

for (const kind of ["a group of replacements", "a run command"]) {
  test(`${kind} that is too large for one step is refused as on the meta shard`, async (t) => {
    const topic = "workflow.w";
    const messages: string[] = [];
    for (const shard of [0, 1]) {
      const world = await TopicShards.start(t, { count: 2 });
      await world.create(topic, shard);
      await world.create("u", 0);
      const event = { topic, id: "a", payload: "1", in: 1e7 };
      await world.done(world.events.startRun({ topic, id: "a", input: "1", in: 1e7 }));
      // Cancelling the events with this id rewrites each of these blocks.
      for (let n = 0; n < 12; n++) {
        const large = Array.from({ length: 3 }, (_, k) => {
          return { ...event, id: `${n}-${k}`, payload: Buffer.alloc(1_000_000) };
        });
        await world.done(world.events.publishBatch([event, ...large], { allowDuplicate: true }));
      }
      const committed = world.transact(async (events) => {
        await events.publish({ topic: "u", id: "u", payload: "x" });
        if (kind === "a run command")
          return events.changeRun({ operation: "cancelRun", request: { topic, id: "a" } });
        await events.publish({ ...event, id: "b" }, { replace: true });
        return events.publish(event, { replace: true });
      });
      await assert.rejects(world.done(committed), (error: CronosError) => {
        messages.push(error.message.replace(/writes \d+/, "writes more"));
        return error.code === "TOO_LARGE";
      });
      assert.equal(await world.done(world.events.get("u", "u")), undefined);
      assert.equal(await world.done(world.events.get(topic, "b")), undefined);
      assert.equal((await world.done(world.all.engine(0).stats())).eventsPending, 49);
      assert.equal(await world.done(world.events.cancel({ topic, ids: ["0-0"] })), 1);
    }
    assert.equal(messages[1], messages[0]);
  });
}

test("a prepared acknowledgement of several events counts after a restart", async (t) => {
  const world = await TopicShards.start(t);
  await world.create("t", 2);
  await world.create("slow", 1);
  await world.publish("t", 4);
  const { inbox } = await world.subscribe({ topic: "t", group: "g", batchSize: 4, credits: 4 });
  const delivery = must(inbox.deliveries[0]);
  const { clock } = must(world.all.processes[1]);
  assert.equal(delivery.events.length, 4);
  const committed = world.transact(async (events) => {
    await events.ack(delivery.deliveryId);
    await events.publish({ topic: "slow", id: "1", payload: "x" });
    clock.pause();
  });
  await world.rest(50);
  world.all.kill(2);
  clock.resume();
  await world.done(committed);
  await world.all.restart(2);
  for (const id of ["t-0", "t-3"]) {
    assert.equal(await world.done(world.events.eventState("t", id)), "acknowledged");
  }
  assert.equal(world.shardOf("t"), 2);
});
