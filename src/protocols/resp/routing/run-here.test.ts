import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";

for (const shard of [0, 1]) {
  test(`other data in a MULTI has its replies and namespace, from process ${shard}`, async (t) => {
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
