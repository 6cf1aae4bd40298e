import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { sha1Hex } from "../../../engine/scripts/redis-library.ts";
import { topicRef } from "../../../models/events/messages/topic-ref.ts";

const counting = "redis.call('incr', KEYS[1]) return redis.call('incr', ARGV[1])";

test("all shards know a script, also after restarts, until it is flushed", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  await all.connect(1).call(["EVAL", "return 1", "0"]);
  await all.settle();
  all.kill(2);
  await all.until(all.connect(1).call(["SCRIPT", "LOAD", "return 2"]));
  await all.until(all.open(2));
  await all.restart(1);
  const commands = all.keys().flatMap((key) => {
    return [1, 2].map((n) => `EVALSHA ${sha1Hex(`return ${n}`)} 1 ${key}`);
  });
  const ask = () => all.until(all.connect(0).pipeline(...commands));
  assert.equal(String(await ask()), "1,2,1,2,1,2");
  await all.connect(2).call("SCRIPT FLUSH");
  for (const answer of await ask()) assert.match(String(answer), /^-NOSCRIPT/);
});

test("a script may use undeclared keys of any shard, also in MULTI and BEGIN", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  for (const [door, key] of [
    [0, `{${b}}x`],
    [0, c],
    [1, c],
  ] as const) {
    const client = all.connect(door);
    const script = ["EVAL", counting, "1", b, key];
    const last = async (...commands: (string | string[])[]) => {
      return String((await client.pipeline(...commands)).at(-1));
    };
    assert.equal(await last("FLUSHALL", `SET ${key} 1`, script, `GET ${key}`), "2");
    assert.equal(await last("MULTI", script, "EXEC"), "3");
    assert.equal(await last("MULTI", `INCR ${a}`, script, "EXEC"), "1,4");
    assert.equal(await last(`WATCH ${b}`, script, "MULTI", script, "EXEC"), "undefined");
    await last("BEGIN", script, "ROLLBACK", "BEGIN", `INCR ${a}`, script, "COMMIT");
    assert.equal(await last(`MGET ${a} ${b} ${key}`), "2,5,6");
  }
});

test("a script waits for an undeclared key that a transaction holds", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  all.processes[1]?.clock.pause();
  const writing = all.connect(0).call(`MSET ${b} 10 ${c} 10`);
  assert.equal(await all.isPending(writing), true);
  const command = ["EVAL", counting, "1", `{${c}}x`, c];
  const scripts = [0, 2].map((shard) => all.connect(shard).call(command));
  assert.equal(await all.isPending(Promise.race(scripts)), true);
  all.processes[1]?.clock.resume();
  assert.deepEqual((await all.until(Promise.all(scripts))).sort(), ["11", "12"]);
  assert.equal(await all.connect(0).call(`GET {${c}}x`), "2");
});

test("no write of a script is lost while slots move", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3, spread: 1, delayMsMax: 2 });
  const counters = Array.from({ length: 12 }, async (_, n) => {
    const client = all.connect(n % 3);
    for (let count = 1; count <= 25; count++) {
      const answer = String(await client.call(["EVAL", counting, "1", `k${n}`, `{k${n}}x`]));
      assert.equal(answer, String(count));
    }
  });
  await Promise.all([all.spreadOver(3), all.until(Promise.all(counters))]);
});

test("a script on the meta shard publishes to a topic of another shard", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const client = all.connect(1);
  const { topics } = all.shards(0);
  await all.until(client.call("EVENT.PUBLISH jobs first IN 0 x"));
  topics.place(topicRef(all.engine(0).openSession().namespace.id, "jobs"), 1);
  for (let n = 0; n < 10; n++) await all.time.advance(100).then(() => all.settle());
  assert.equal(topics.countOn(1), 1);
  const source = "return redis.call('event.publish', 'jobs', 'second', 'IN', 0, 'x')[1]";
  assert.equal(await all.until(client.call(["EVAL", source, "0"])), "partition");
});
