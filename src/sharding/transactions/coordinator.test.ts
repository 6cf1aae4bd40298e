import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { must } from "../../base/assert.ts";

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

test("a transaction cannot continue on a shard that has restarted", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const client = all.connect(1);
  await client.pipeline("BEGIN", `SET ${b} 1`, `SET ${c} 1`);
  await all.restart(2);
  for (const answer of await client.pipeline(`SET ${c} 2`, "COMMIT")) {
    assert.match(String(answer), /^-NOT_COMMITTED .*shard 2 was not running/);
  }
  assert.equal(await client.call("DBSIZE"), "0");
});

test("COMMIT succeeds although a shard that it has not used loses a write", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const { disk } = must(all.storages[1]);
  let failWrite = (): void => {};
  const failing = new Promise<void>((resolve) => (failWrite = resolve));
  t.mock.method(disk, "passTurns", () => failing);
  disk.failNext("write", "EIO");
  const lost = all.connect(1).call(`SET ${b} 1`);
  assert.equal(await all.waits(lost), true);

  // The transaction's snapshot of shard 1 contains the write that will be lost.
  const client = all.connect(1);
  await client.pipeline("BEGIN", `SET ${a} 1`, `SET ${c} 1`);
  const committing = client.call("COMMIT");
  await all.settle();
  failWrite();
  assert.match(String(await all.until(lost)), /^-/);
  assert.equal(await all.until(committing), "OK");
  assert.deepEqual(await all.connect(0).call(`MGET ${a} ${c}`), ["1", "1"]);
});
