import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../test/support/simulated-shards.ts";
import { must } from "../../base/assert.ts";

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
  t.mock.method(disk, "yieldMicrotasks", () => failing);
  disk.failNext("write", "EIO");
  const lost = all.connect(1).call(`SET ${b} 1`);
  assert.equal(await all.isPending(lost), true);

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
