import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { must } from "../../base/assert.ts";

test("subscribers in another process are counted and get each message once, until it exits", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const pubsubOf = (shard: number) => must(all.processes[shard]?.engine).pubsub;
  const heard: string[] = [];
  for (const name of ["a", "b"]) {
    pubsubOf(1).subscribe("channel", "news", {
      receive: ({ payload }) => void heard.push(`${name} ${Buffer.from(payload).toString()}`),
    });
  }
  await all.time.advance(10);
  assert.equal(pubsubOf(0).publish("news", Buffer.from("hello")), 2);
  await all.time.advance(10);
  assert.deepEqual(heard, ["a hello", "b hello"]);
  all.kill(1);
  await all.time.advance(100);
  assert.equal(pubsubOf(0).subscriberCount("channel", "news"), 0);
});
