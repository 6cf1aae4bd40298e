import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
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

test("a subscriber gets its own message before QUIT, wherever it has written", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  for (const shard of [0, 1]) {
    const client = all.connect(1);
    await client.pipeline("HELLO 3", "SUBSCRIBE own");
    const replies = await client.pipeline(`SET ${all.keyOn(shard)} 1`, "PUBLISH own x", "QUIT");
    await all.settle();
    assert.deepEqual([replies, client.pushes], [["OK", "1", "OK"], [["message", "own", "x"]]]);
  }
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

/** Connects a RESP3 client that redirects its invalidations to another process. */
async function startRedirect(t: TestContext) {
  const all = await SimulatedShards.start(t, { count: 2 });
  const key = all.keyOn(0);
  const cache = all.connect(0);
  const target = all.connect(1);
  const id = String((await target.pipeline("CLIENT ID", "SUBSCRIBE __redis__:invalidate"))[0]);
  await cache.pipeline("HELLO 3", `CLIENT TRACKING ON REDIRECT ${id}`);
  /** Reads and changes the key, and returns what the client learns from that. */
  const change = async () => {
    await cache.call(`GET ${key}`);
    cache.pushes.length = 0;
    await all.connect(0).call(`SET ${key} 1`);
    await all.settle();
    const isBroken = String(await cache.call("CLIENT TRACKINGINFO")).includes("broken_redirect");
    return { pushes: cache.pushes, isBroken };
  };
  const broken = { pushes: [["tracking-redir-broken", id]], isBroken: true };
  return { all, key, target, id, change, broken };
}

test("a redirect to another process is broken once its target has left", async (t) => {
  const { target, change, broken } = await startRedirect(t);
  assert.deepEqual(await change(), { pushes: [], isBroken: false });
  await target.call("QUIT");
  assert.deepEqual(await change(), broken);
});

test("a redirect to a process that has died stays broken when its id is reused", async (t) => {
  const { all, id, change, broken } = await startRedirect(t);
  all.kill(1);
  await all.settle();
  assert.deepEqual(await change(), broken);
  await all.restart(1);
  const stranger = all.connect(1);
  assert.equal((await stranger.pipeline("HELLO 3", "CLIENT ID"))[1], id);
  assert.deepEqual(await change(), broken);
  assert.deepEqual(stranger.pushes, []);
});

test("a redirect still works after the link between the processes was reopened", async (t) => {
  const { all, key, target, change } = await startRedirect(t);
  all.shards(0).links.drop(1);
  await all.time.advance(200);
  assert.deepEqual((await change()).pushes, []);
  assert.deepEqual(target.pushes.at(-1), ["message", "__redis__:invalidate", [key]]);
});

test("a redirect to a process of release 0.2.0 does not count as broken", async (t) => {
  const { all, change } = await startRedirect(t);
  const invalidate = t.mock.fn(() => {});
  all.shards(1).links.offer<{ invalidate(): void }>("clients", { invalidate });
  assert.deepEqual(await change(), { pushes: [], isBroken: false });
  assert.equal(invalidate.mock.callCount(), 1);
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
