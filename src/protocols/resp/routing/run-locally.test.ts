import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";

for (const shard of [0, 1]) {
  test(`non-key commands in a MULTI keep their replies and namespace, from process ${shard}`, async (t) => {
    const all = await SimulatedShards.start(t, { count: 3 });
    const [, b, c] = all.keys();
    const client = all.connect(shard);
    await client.pipeline("NAMESPACE CREATE shop", "ZSET z old");
    const queue = [
      `SET ${c} 1`,
      "ZGET z",
      "NAMESPACE USE shop",
      "ZGET z",
      `INCR ${b}`,
      "ZSET z new",
    ];
    const answers = await client.pipeline("MULTI", ...queue, "EXEC");
    assert.deepEqual(answers.at(-1), ["OK", "old", "OK", undefined, "1", "OK"]);
    assert.deepEqual(await client.pipeline("ZGET z", `MGET ${b} ${c}`), ["new", ["1", undefined]]);
    const failed = await client.pipeline(
      "MULTI",
      `INCR ${b}`,
      "EVENT.ACK unknown",
      "EXEC",
      `GET ${b}`,
    );
    assert.match(String(failed.at(-2)), /^-NOSUCHDELIVERY /);
    assert.equal(failed.at(-1), "1");
  });
}

test("runWhenKeysUnlocked() keeps the errors in a removed namespace while keys are locked", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const client = all.connect(0);
  const other = all.connect(0);
  await client.pipeline("NAMESPACE CREATE n", "NAMESPACE USE n", "NAMESPACE REMOVE n");
  const commands = all.keys().flatMap((key) => {
    return [`GETBIT ${key} -1`, `GET ${key}`];
  });
  const unlocked = await client.pipeline(...commands);
  assert.equal(unlocked[0], "-ERR bit offset is not an integer or out of range");
  const begun = await other.pipeline("BEGIN EXCLUSIVE", `DEL ${all.keys().join(" ")}`);
  assert.deepEqual(begun, ["OK", "0"]);
  assert.deepEqual(await client.pipeline(...commands), unlocked);
  await other.call("ROLLBACK");
});
