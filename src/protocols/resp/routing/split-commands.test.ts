import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { withMovedSlots } from "../../../sharding/placement/plan.ts";

test("RENAME moves a hash and its expiry to another shard, with the usual notifications", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const client = all.connect(0);
  const listener = all.connect(2);
  await client.pipeline(`HSET ${b} f 1 g 2`, `EXPIRE ${b} 10`, `SET ${c} old`);
  await listener.pipeline("CONFIG SET notify-keyspace-events Eg", "PSUBSCRIBE __key*");
  const answers = await client.pipeline(
    `RENAME ${b} ${c}`,
    `HGETALL ${c}`,
    `TTL ${c}`,
    `RENAME ${b} ${c}`,
  );
  assert.deepEqual(answers, ["OK", ["f", "1", "g", "2"], "10", "-ERR no such key"]);
  assert.deepEqual(all.keyCounts(), [0, 0, 1]);
  const told = listener.pushes.map((push) => String(push?.slice(2)));
  assert.deepEqual(told, [`__keyevent@0__:rename_from,${b}`, `__keyevent@0__:rename_to,${c}`]);
});

test("runCrossShardCommand() reports invalid arguments before a removed namespace", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const removed = "-NAMESPACEBEINGREMOVED Namespace 'n' is being removed";
  const cases = [
    [`BITOP NO ${a} ${b}`, "-ERR syntax error"],
    [`BITOP NOT ${a} ${b} ${c}`, "-ERR BITOP NOT must be called with a single source key."],
    [`MSET ${a} 1 ${b} 2 ${c}`, "-ERR wrong number of arguments for 'mset' command"],
    [`BITOP AND ${a} ${b}`, removed],
    [`MSET ${a} 1 ${b} 2`, removed],
    [`MGET ${a} ${b}`, removed],
    [`DEL ${a} ${b}`, removed],
  ] as const;
  const commands = cases.map(([command]) => command);
  const client = all.connect(1);
  await client.pipeline("NAMESPACE CREATE n", "NAMESPACE USE n");
  const replies = await client.pipeline("MULTI", "NAMESPACE REMOVE n", ...commands, "EXEC");
  assert.deepEqual(replies.at(-1), ["OK", ...cases.map(([, error]) => error)]);
  assert.deepEqual(
    await client.pipeline(...commands),
    cases.map(([, error]) => error),
  );
});

test("a shard's port behaves like Redis Cluster, unless server-side routing is enabled", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const client = all.connect(0, "own");
  const cross = "-CROSSSLOT Keys in request don't hash to the same slot";
  const moved = "-MOVED 15495 127.0.0.1:5486";
  const answers = await client.pipeline("SET a 1", "MSET b 1 c 1", "MSET {b}1 1 {b}2 1", "WATCH a");
  assert.deepEqual(answers, [moved, cross, "OK", moved]);
  assert.deepEqual(await client.pipeline("MULTI", "GET b", "GET c", "EXEC"), [
    "OK",
    "QUEUED",
    "QUEUED",
    cross,
  ]);
  assert.deepEqual(await client.pipeline("MULTI", "GET a", "DISCARD"), ["OK", moved, "OK"]);
  assert.equal(await all.connect(1, "own").call("DBSIZE"), "0");
  const more = await client.pipeline(
    "SESSION.ATTRIBUTE SET routing server",
    "MSET a 1 c 1",
    "DBSIZE",
  );
  assert.deepEqual(more, ["OK", "OK", "4"]);
});

for (const seed of seeds(3, 100)) {
  test(`a shard replies ASK while a slot moves away, then MOVED, seed ${seed}`, async (t) => {
    const all = await SimulatedShards.start(t, { count: 2, delayMsMax: 2, seed });
    const source = all.connect(0, "own");
    const owner = all.connect(1, "own");
    // A reply may need a message between shards, which arrives only when simulated time advances.
    const ask = (client: typeof source, ...commands: string[]) => {
      return all.until(client.pipeline(...commands), 1);
    };
    await ask(source, ...Array.from({ length: 600 }, (_, n) => `SET {b}${n} ${n}`));
    const { balancer, routes } = all.shards(0);
    const changed = balancer.change((plan) => withMovedSlots(plan, [3_300, 3_300], 1));
    for (let steps = 0; !routes.map.isMoving; steps++) {
      assert.ok(steps < 1_000, "The move must begin");
      await all.time.advance(1);
    }
    assert.deepEqual(await ask(source, "GET {b}7"), ["-ASK 3300 127.0.0.1:5486"]);
    assert.deepEqual(all.keyCounts(), [600, 0]);
    assert.deepEqual(await ask(owner, "ASKING", "GET {b}599"), ["OK", "599"]);
    await all.until(changed.then(() => balancer.whenReached()));
    assert.deepEqual(await ask(source, "GET {b}7"), ["-MOVED 3300 127.0.0.1:5486"]);
    assert.deepEqual(all.keyCounts(), [0, 600]);
  });
}
