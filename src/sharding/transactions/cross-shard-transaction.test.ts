import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";

test("a transaction commits keys of all shards and other data atomically", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const client = all.connect(2);
  const writes = [`MSET ${a} 1 ${b} 1 ${c} 1`, "ZSET z 1", "EVENT.PUBLISH t id IN 9000 x"];
  await client.pipeline("BEGIN", ...writes, "EVENT.ACK unknown");
  assert.match(String(await client.call("COMMIT TOKEN first")), /^-NOSUCHDELIVERY /);
  assert.deepEqual(await client.pipeline("DBSIZE", "ZGET z"), ["0", undefined]);
  assert.match(String(await client.call("COMMIT TOKEN first")), /^-NOT_COMMITTED /);
  await client.pipeline("BEGIN", ...writes, "COMMIT TOKEN second");
  const after = await all.connect(1).pipeline("DBSIZE", "ZGET z", "COMMIT TOKEN second");
  assert.deepEqual(after, ["3", "1", "OK"]);
});

test("a transaction on one shard writes one record there, and none elsewhere", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, , c] = all.keys();
  const heads = () => [0, 1, 2].map((shard) => all.engine(shard).shardParts.shard.durableIndex);
  const before = heads();
  await all.connect(1).pipeline("BEGIN", `INCR ${c}`, "COMMIT", "MULTI", `INCR ${c}`, "EXEC");
  assert.deepEqual(
    heads().map((head, at) => head - (before[at] ?? 0)),
    [0, 0, 2],
  );
});
