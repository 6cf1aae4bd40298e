import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";

test("a cross-shard EXEC never conflicts, however many clients use the same keys", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, delayMsMax: 1 });
  const keys = all.keys();
  const execs = Array.from({ length: 30 }, (_, n) => {
    const order = n % 2 === 0 ? keys : keys.toReversed();
    return all.connect(n % 3).pipeline("MULTI", ...order.map((key) => `INCR ${key}`), "EXEC");
  });
  const seen = (await all.until(Promise.all(execs))).map((answers) => String(answers.at(-1)));
  const expected = Array.from({ length: 30 }, (_, n) => String([n + 1, n + 1, n + 1]));
  assert.deepEqual(seen.sort(), expected.sort());
});

test("EXEC does and publishes nothing if a key of another shard has changed", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, , c] = all.keys();
  const client = all.connect(1);
  const other = all.connect(0);
  const listener = all.connect(2);
  await listener.call("SUBSCRIBE news");
  const exec = async (text: string) => {
    return (await client.pipeline("MULTI", `PUBLISH news ${text}`, `SET ${a} 1`, "EXEC")).at(-1);
  };
  await client.call(`WATCH ${c}`);
  await other.call(`SET ${c} 1`);
  assert.equal(await exec("changed"), undefined);
  await client.call(`WATCH ${c}`);
  all.processes[2]?.host.cut();
  await all.time.advance(100);
  assert.equal(await exec("unknown"), undefined);
  await client.call(`WATCH ${c}`);
  assert.deepEqual(await exec("done"), ["1", "OK"]);
  await all.settle();
  assert.deepEqual(listener.pushes, [["message", "news", "done"]]);
});

test("an EXEC that fails leaves its client in the namespace where it began", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const client = all.connect(0);
  await client.call("NAMESPACE CREATE other");
  await all.engine(0).limits.set({ kind: "namespaces", name: "other" }, { storageBytes: 100 });
  const queue = ["NAMESPACE USE other", `SET ${b} 1`, `SET ${c} ${"x".repeat(200)}`];
  assert.match(String((await client.pipeline("MULTI", ...queue, "EXEC")).at(-1)), /^-OOM /);
  await client.call(`SET ${b} 2`);
  assert.equal(await all.connect(1).call(`GET ${b}`), "2");
});

test("EXEC does nothing if the shard of a watched key restarts while it waits", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const client = all.connect(0);
  await client.call(`WATCH ${b}`);
  await all.connect(0).call(`SET ${b} other`);
  // Shard 2 is locked first, so the EXEC waits there before it asks shard 1 about the watch.
  all.processes[2]?.clock.pause();
  const exec = client.pipeline("MULTI", `SET ${b} mine`, `SET ${c} mine`, "EXEC");
  assert.equal(await all.isPending(exec), true);
  await all.restart(1);
  all.processes[2]?.clock.resume();
  assert.equal((await all.until(exec)).at(-1), undefined);
  assert.deepEqual(await client.call(`MGET ${b} ${c}`), ["other", undefined]);
});
