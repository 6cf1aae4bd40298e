import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";

test("messages reach the subscribers of all processes, which are counted", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const first = all.connect(1);
  const second = all.connect(1);
  const publisher = all.connect(2);
  await first.pipeline("SUBSCRIBE news", "PSUBSCRIBE n*");
  await second.call("SUBSCRIBE news");
  const answers = await publisher.pipeline("PUBLISH news 1", "PUBSUB NUMSUB news", "PUBSUB NUMPAT");
  assert.deepEqual(answers, ["3", ["news", "2"], "1"]);
  await all.settle();
  assert.deepEqual(first.pushes, [
    ["message", "news", "1"],
    ["pmessage", "n*", "news", "1"],
  ]);
  await first.call("UNSUBSCRIBE news");
  await all.restart(2);
  assert.equal(await all.connect(2).call("PUBLISH news 2"), "2");
  await all.settle();
  assert.deepEqual(
    second.pushes.map((push) => push?.[2]),
    ["1", "2"],
  );
});

test("settings reach all processes, including one that restarts", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const listener = all.connect(1);
  await listener.pipeline("CONFIG SET notify-keyspace-events EA", "SUBSCRIBE __keyevent@0__:set");
  await all.restart(2);
  await all.connect(0).call(`SET ${all.keyOn(2)} 1`);
  await all.settle();
  assert.deepEqual(listener.pushes, [["message", "__keyevent@0__:set", all.keyOn(2)]]);
});

test("invalidations from all shards reach a connection in any process", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, , c] = all.keys();
  const cache = all.connect(1);
  const listener = all.connect(0);
  const other = all.connect(0);
  const [id] = await listener.pipeline("CLIENT ID", "SUBSCRIBE __redis__:invalidate");
  await cache.pipeline(`CLIENT TRACKING ON REDIRECT ${String(id)} NOLOOP`, `MGET ${a} ${c}`);
  await cache.call(`SET ${a} own`);
  await other.call(`SET ${c} 1`);
  await all.settle();
  assert.deepEqual(listener.pushes, [["message", "__redis__:invalidate", [c]]]);
});

test("CLIENT CACHING covers all commands of a MULTI, and each key is invalidated once", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const keys = all.keys();
  const cache = all.connect(1);
  await cache.pipeline("HELLO 3", "CLIENT TRACKING ON OPTIN", "CLIENT CACHING YES");
  await cache.pipeline("MULTI", ...keys.map((key) => `GET ${key}`), "EXEC", "GET other");
  await all.connect(0).call(["MSET", "other", "1", ...keys.flatMap((key) => [key, "1"])]);
  await all.settle();
  assert.deepEqual(cache.pushes.map((push) => String(push?.[1])).sort(), keys.toSorted());
});
