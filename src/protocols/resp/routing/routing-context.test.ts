import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";

test("a cross-shard command runs after the commands that were sent before it", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const holder = all.connect(2);
  await holder.call("BEGIN EXCLUSIVE");
  const answers = all.connect(0).pipeline(`INCR ${b}`, `MSET ${b} 5 ${c} 5`, `INCR ${b}`);
  assert.ok(await all.isPending(answers));
  await holder.call("ROLLBACK");
  assert.deepEqual(await answers, ["1", "OK", "6"]);
});

test("a command that fails on its shards leaves them unlocked and unchanged", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const client = all.connect(0);
  await client.pipeline(`HSET ${c} f 1`, `SET ${a} 1`);
  const answers = await client.pipeline("FLUSHALL NOW", `BITOP OR ${a} ${b} ${c}`, `INCR ${a}`);
  const words = answers.map((answer) => String(answer).split(" ")[0]);
  assert.deepEqual(words, ["-ERR", "-WRONGTYPE", "2"]);
});

test("a command that loses a shard before its commit gets an ordinary error", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, , c] = all.keys();
  all.processes[2]?.clock.pause();
  const mset = all.connect(0).call(`MSET ${a} 1 ${c} 1`);
  const exec = all.connect(1).pipeline("MULTI", `GET ${a}`, `INCR ${c}`, "EXEC");
  await all.settle();
  all.kill(2);
  for (const answer of [await mset, (await exec).at(-1)]) {
    assert.match(String(answer), /^-TRYAGAIN Nothing was done/);
  }
});
