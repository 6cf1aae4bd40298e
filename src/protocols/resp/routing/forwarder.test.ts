import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { closedReply } from "../../../../test/support/pipe-client.ts";
import { shardProcessDownMessage } from "./forwarder.ts";

test("a pipeline does not wait for a slow shard, but its replies do", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  all.processes[1]?.clock.pause();
  const answers = all
    .connect(0)
    .pipeline(`INCRBY ${b} 1`, `INCRBY ${c} 2`, `INCRBY ${a} 3`, "PING");
  assert.ok(await all.isPending(answers));
  assert.deepEqual(await all.connect(2).call(`MGET ${a} ${c}`), ["3", "2"]);
  all.processes[1]?.clock.resume();
  assert.deepEqual(await answers, ["1", "2", "3", "PONG"]);
});

test("a lost read fails, a lost write closes the connection, and later commands wait", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b] = all.keys();
  const reader = all.connect(0);
  const writer = all.connect(0);
  all.processes[1]?.clock.pause();
  const lost = Promise.all([reader.call(`GET ${b}`), writer.call(`INCR ${b}`)]);
  await all.settle();
  all.kill(1);
  assert.deepEqual(await lost, [`-${shardProcessDownMessage}`, closedReply]);
  const next = reader.call(`INCR ${b}`);
  await all.restart(1);
  assert.equal(await next, "1");
  all.kill(1);
  await all.settle();
  assert.match(
    String(await all.until(reader.call(`GET ${b}`), 1_000)),
    /^-TRYAGAIN Shard 1 is not/,
  );
});
