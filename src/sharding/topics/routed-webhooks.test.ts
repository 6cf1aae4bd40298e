import assert from "node:assert/strict";
import { test } from "node:test";
import { TopicShards } from "../../../test/support/sharded-topics.ts";
import { sleep } from "../../ports/sleep.ts";

const caller = { namespace: "global", account: undefined };

test("a webhook moves with its topic, whose shard posts each event once", async (t) => {
  const world = await TopicShards.start(t);
  const posters: number[] = [];
  for (const shard of [0, 1, 2]) {
    const post = async () => {
      posters.push(shard);
      await sleep(world.all.time, 30);
      return { status: 200, text: "", retryAfter: undefined };
    };
    world.all.engine(shard).webhooks.start({ refusalOf: () => undefined, post });
  }
  const { webhooks } = world.all.engine(0);
  const name = { topic: "t", group: "g" };
  await world.divide("t", [1, 2]);
  await world.done(webhooks.put(caller, name, { url: "https://a.example/", concurrency: 2 }));
  await world.publish("t", 40);
  for (const shard of [0, 2]) {
    await world.pass(50);
    await world.move("t", shard);
    const listed = await world.done(webhooks.list(caller));
    assert.deepEqual(
      listed.map(({ status }) => status),
      ["running"],
    );
  }
  await assert.rejects(world.divide("t", [1, 2]), /must stay together: it has a webhook/);
  await world.pass(1_000);
  assert.deepEqual([posters.length, [...new Set(posters)]], [40, [1, 0, 2]]);
  const { eventsReady, eventsInFlight } = await world.done(world.all.engine(0).stats());
  assert.deepEqual([eventsReady, eventsInFlight], [0, 0]);
  assert.equal(await world.done(webhooks.delete(caller, name)), true);
  assert.deepEqual(await world.done(webhooks.list(caller)), []);
});
