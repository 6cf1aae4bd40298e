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

test("writes that span shards wait for a transaction that they have aborted three times", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [, b, c] = all.keys();
  const [client, writer] = [all.connect(0), all.connect(1)];
  for (let attempt = 1; attempt <= 3; attempt++) {
    await client.pipeline("BEGIN", `INCR ${b}`, `SET ${c} 0`);
    assert.equal(await writer.call(`MSET ${b} ${attempt} ${c} ${attempt}`), "OK");
    assert.match(String(await client.call("COMMIT")), /^-NOT_COMMITTED/);
  }
  await client.pipeline("BEGIN", `INCR ${b}`, `SET ${c} 0`);
  // It locks the key on shard 2 first, which the transaction needs in order to commit.
  const waiting = writer.call(`MSET ${b} 9 ${c} 9`);
  assert.equal(await all.isPending(waiting), true);
  assert.equal(await client.call("COMMIT"), "OK");
  assert.equal(await all.until(waiting), "OK");
  assert.deepEqual(await client.call(`MGET ${b} ${c}`), ["9", "9"]);
});

test("undeclared writes wait for a transaction that they have aborted four times", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const script = "EVAL return(redis.call(ARGV[1],ARGV[2],ARGV[3]))";
  const cases = [
    { read: `GET ${b}`, write: [`${script} 1 {${b}}x INCRBY ${b} 1`], conflicts: 4 },
    // A script that spans shards locks each key when it uses it, which declares the key.
    { read: `GET ${b}`, write: [`${script} 2 {${b}}x ${c} INCRBY ${b} 1`], conflicts: 3 },
    { read: `GET ${b}`, write: [`${script} 0 INCRBY ${b} 1`], conflicts: 3 },
    { read: "ZGET n", write: ["ZINC.I64 n 1"], conflicts: 4 },
    { read: "ZGET n", write: [`${script} 2 ${b} ${c} ZINC.I64 n 1`], conflicts: 4 },
    { read: "ZGET n", write: ["MULTI", `DEL ${b} ${c}`, "ZINC.I64 n 1", "EXEC"], conflicts: 4 },
  ];
  const [client, writer, other] = [all.connect(0), all.connect(2), all.connect(1)];
  await other.pipeline("NAMESPACE CREATE other", "NAMESPACE USE other");
  for (const { read, write, conflicts } of cases) {
    for (let attempt = 1; attempt <= conflicts; attempt++) {
      await client.pipeline("BEGIN", read, `SET ${a} 0`);
      await writer.pipeline(...write);
      assert.match(String(await client.call("COMMIT")), /^-NOT_COMMITTED/, String(write));
    }
    await client.pipeline("BEGIN", read, `SET ${a} 0`);
    const waiting = writer.pipeline(...write);
    assert.equal(await all.isPending(waiting), true, String(write));
    await other.pipeline(...write);
    assert.equal(await client.call("COMMIT"), "OK", String(write));
    assert.doesNotMatch(String(await all.until(waiting)), /-[A-Z]/);
  }
});

test("a library's read of an ordered map stays behind its write that waits", async (t) => {
  const all = await SimulatedShards.start(t, { count: 2 });
  const [client, map] = [all.connect(0), all.engine(0).zmap()];
  for (let attempt = 1; attempt <= 4; attempt++) {
    await client.pipeline("BEGIN", "ZGET n", "ZSET copy 0");
    await all.until(map.set("n", String(attempt)));
    assert.match(String(await client.call("COMMIT")), /^-NOT_COMMITTED/);
  }
  await client.pipeline("BEGIN", "ZGET n", "ZSET copy 0");
  const calls = Promise.all([map.set("n", "last"), map.get("n")]);
  assert.equal(await all.isPending(calls), true);
  assert.equal(await client.call("COMMIT"), "OK");
  assert.equal(String((await all.until(calls))[1]), "last");
});

test("a transaction gets its turn on hot keys of several shards", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const keys = all.keys();
  const client = all.connect(0);
  const writers = keys.map((key, shard) => ({ key, writer: all.connect(shard) }));
  let reply: unknown;
  for (let attempt = 1; attempt <= 6 && reply !== "OK"; attempt++) {
    await client.pipeline("BEGIN", ...keys.map((key) => `INCR ${key}`));
    const writes = Promise.all(writers.map(({ key, writer }) => writer.call(`INCR ${key}`)));
    await all.isPending(writes);
    reply = await client.call("COMMIT");
    await all.until(writes);
  }
  assert.equal(reply, "OK");
});
