import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

/** Blocks one client after the other, in all processes. */
async function block(all: SimulatedShards, ...commands: readonly string[]) {
  const clients = commands.map((_, n) => all.connect(n % all.doors));
  const replies: Promise<string>[] = [];
  for (const [n, client] of clients.entries()) {
    replies.push(client.call(commands[n] as string).then(String));
    await all.time.advance(5);
    assert.equal(await all.isPending(Promise.race(replies)), true);
  }
  return { clients, replies, answers: () => all.until(Promise.all(replies)) };
}

test("BLPOP over shards takes the first ready key, or times out", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const pop = `BLPOP ${a} ${c} ${b} 1`;
  const answers = all.connect(1).pipeline(`RPUSH ${b} 1`, `RPUSH ${c} 2`, pop, pop, pop);
  assert.deepEqual((await all.until(answers)).slice(2), [[c, "2"], [b, "1"], undefined]);
});

test("waiters on one and on several shards are served in order, unless they have disconnected", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const several = `BLPOP ${a} ${b} 0`;
  const one = `BLPOP ${b} 0`;
  const move = `BLMOVE ${b} ${c} LEFT LEFT 0`;
  const { clients, answers } = await block(all, several, several, one, move, several, one);
  clients[0]?.close();
  await all.settle();
  await all.connect(2).pipeline(`SET ${a} text`, `RPUSH ${b} 1 2 3 4 5 6`);
  assert.deepEqual((await answers()).slice(1), [`${b},1`, `${b},2`, "3", `${b},4`, `${b},5`]);
  assert.deepEqual(await all.connect(0).pipeline(`LPOP ${b} 9`, `LPOP ${c} 9`), [["6"], ["3"]]);
  for (const shard of [0, 1, 2]) assert.ok(!all.engine(shard).shardParts.shard.watched.active);
});

test("a waiter takes from its first key when a transaction fills several", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const { answers } = await block(all, `BZPOPMIN ${c} ${b} ${a} 0`, `BZPOPMIN ${b} ${a} 0`);
  await all.connect(0).pipeline("MULTI", ...[a, b, c].map((key) => `ZADD ${key} 1 m`), "EXEC");
  assert.deepEqual(await answers(), [`${c},m,1`, `${b},m,1`]);
  assert.equal(await all.connect(0).call("DBSIZE"), "1");
});

test("waiters follow their slots, and do not delay the move", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const [, x, y] = all.keys("x");
  const client = all.connect(0);
  await all.spreadOver(1);
  await client.pipeline(`XADD ${y} 1-1 f old`, `XGROUP CREATE ${y} g $`);
  const lists = [`BLPOP ${c} 0`, `BRPOPLPUSH ${a} ${b} 0`, `BLPOP ${b} ${c} 0`];
  const streams = [
    `XREAD BLOCK 0 STREAMS ${x} ${y} $ $`,
    `XREADGROUP GROUP g c BLOCK 0 STREAMS ${y} >`,
  ];
  const { answers } = await block(all, ...lists, ...streams);
  for (const count of [2, 1, 3]) {
    const since = all.time.monotonic();
    await all.spreadOver(count);
    assert.ok(all.time.monotonic() - since < 500);
  }
  await client.pipeline(`RPUSH ${c} 1`, `RPUSH ${a} 2`, `XADD ${y} 2-1 f new`);
  assert.deepEqual(await answers(), [`${c},1`, "2", `${b},2`, `${y},2-1,f,new`, `${y},2-1,f,new`]);
});

test("a cross-shard waiter survives shard restarts, and a dead process takes no element", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const { answers } = await block(all, `BRPOPLPUSH ${c} ${b} 0`, `BLPOP ${b} ${c} 0`);
  await all.restart(2);
  all.kill(1);
  await all.until(all.connect(2).call(`LPUSH ${c} 1 2`));
  await all.time.advance(12_000);
  await all.until(all.open(1));
  assert.equal((await answers())[0], "1");
  assert.deepEqual(await all.connect(0).pipeline(`LPOP ${b}`, `LPOP ${c}`), ["1", "2"]);
});

test("CLIENT UNBLOCK and the removal of the namespace end a wait over shards", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const client = all.connect(0);
  const other = all.connect(1);
  const [id] = await client.pipeline("CLIENT ID", "NAMESPACE CREATE n", "NAMESPACE USE n");
  const cases = [
    [`CLIENT UNBLOCK ${String(id)} ERROR`, /^-UNBLOCKED/],
    ["NAMESPACE REMOVE n", /^-NAMESPACEBEINGREMOVED/],
  ] as const;
  for (const [command, error] of cases) {
    const answer = client.call(`BLPOP ${b} ${c} 0`);
    await all.time.advance(5);
    assert.equal(await all.isPending(answer), true);
    await other.call(command);
    assert.match(String(await all.until(answer)), error);
  }
});
