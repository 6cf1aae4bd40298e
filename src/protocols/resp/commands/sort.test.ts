import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";

test("SORT needs permissions for its patterns and its last STORE", async (t) => {
  const client = (await SimulatedShards.start(t, { count: 1 })).connect(0);
  await client.pipeline("RPUSH r 2 1", "MSET r1 x r2 y", "ACL SETUSER u on nopass +sort %R~r* ~w");
  await client.call("AUTH u x");
  assert.deepEqual(await client.call("SORT r GET r*"), ["x", "y"]);
  assert.equal(await client.call("SORT r STORE w"), "2");
  for (const reply of await client.raw("SORT r BY *", "SORT r GET w*", "SORT r STORE w STORE r")) {
    assert.match(reply, /^-.* permissions/);
  }
});

test("with several shards SORT stores anywhere, and its patterns read any key", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const client = all.connect(0);
  const [, b, c] = all.keys();
  await client.pipeline(`SADD ${b} 10 9`, `SORT ${b} GET # STORE ${c}`);
  assert.deepEqual(await client.call(`LRANGE ${c} 0 -1`), ["9", "10"]);
  const near = `{${b}}w`;
  const far = `{${c}}${"w".repeat(1_000)}`;
  await client.call(`MSET ${far}9 2 ${far}10 1 ${near}9 nine`);
  const sort = `SORT_RO ${b} BY ${far}* GET # GET ${near}*`;
  const script = ["EVAL", "return redis.call(unpack(ARGV))", "1", b, ...sort.split(" ")];
  for (const commands of [[sort], [script], ["MULTI", sort, "EXEC"]]) {
    assert.equal(String((await client.pipeline(...commands)).at(-1)), "10,,9,nine");
  }
});
