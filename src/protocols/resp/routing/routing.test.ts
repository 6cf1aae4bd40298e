import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";

test("events are pushed to a client of another process, also after a restart", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const consumer = all.connect(1);
  const other = all.connect(2);
  await consumer.pipeline("HELLO 3", "EVENT.SUBSCRIBE t GROUP g");
  await all.restart(0);
  await other.call("EVENT.PUBLISH t id IN 50 payload");
  await all.time.advance(200);
  assert.match(String(consumer.pushes), /payload/);
  assert.match(String(await other.call("CLIENT LIST TOPIC t")), /^id=65 [^\n]*\n$/);
});

test("EVENT.TAKE waits on the meta shard, and unsent deliveries are requeued", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const first = all.connect(1);
  const second = all.connect(2);
  const admin = all.connect(2);
  const take = "EVENT.TAKE t GROUP g BLOCK 0";
  const waiting = first.call(take);
  assert.ok(await all.isPending(waiting));
  assert.equal(await admin.call("CLIENT UNBLOCK 65"), "1");
  assert.equal(await waiting, undefined);
  first.pause();
  void first.call(take);
  await admin.call("EVENT.PUBLISH t id IN 0 payload");
  await all.time.advance(200);
  first.close();
  const [[, attempt]] = (await all.until(second.call(take))) as [string[]];
  assert.equal(attempt, "1");
});
