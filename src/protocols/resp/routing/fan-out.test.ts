import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedShards } from "../../../../test/support/simulated-shards.ts";

test("SCAN has the keys of all shards in order, whichever process gets its cursor", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const keys = Array.from({ length: 700 }, (_, n) => `key:${n}`).sort();
  const clients = [0, 1, 2].map((shard) => all.connect(shard));
  await clients[0]?.pipeline("SET other 1", ...keys.map((key) => `SET ${key} 1`));
  const found: string[] = [];
  let cursor = "0";
  let calls = 0;
  do {
    const page = await clients[calls++ % 3]?.call(`SCAN ${cursor} MATCH key:* COUNT 300`);
    const [next, some] = page as [string, string[]];
    found.push(...some);
    cursor = next;
  } while (cursor !== "0");
  assert.deepEqual([found, calls], [keys, 3]);
  assert.equal(await clients[1]?.call("FLUSHDB"), "OK");
  assert.deepEqual(all.keyCounts(), [0, 0, 0]);
});

test("INFO, SLOWLOG and CLIENT cover all processes", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const [a, b, c] = all.keys();
  const admin = all.connect(1);
  const other = all.connect(2);
  await other.pipeline(
    "CONFIG SET slowlog-log-slower-than 0",
    `SET ${a} 1 EX 10`,
    `SET ${b} 1`,
    `SET ${c} 1`,
  );
  const info = String(await admin.call("INFO all"));
  const lines = ["connected_clients:2\r", "used_memory_human:3.00K", "cmdstat_set:calls=3,"];
  for (const line of [...lines, "db0:keys=3,expires=1,avg_ttl=10000"])
    assert.ok(info.includes(line), line);
  const slow = (await admin.call("SLOWLOG GET -1")) as string[][][];
  assert.equal(slow.filter((entry) => entry[3]?.[0] === "SET").length, 3);
  assert.equal(
    String(await admin.call("CLIENT LIST"))
      .trim()
      .split("\n").length,
    2,
  );
  assert.equal(await admin.call(`CLIENT KILL ID ${String(await other.call("CLIENT ID"))}`), "1");
  assert.equal(await admin.call("CLIENT KILL 1.2.3.4:5"), "-ERR No such client");
  assert.ok(other.isClosed);
});

test("INFO adds up the traffic and the changes of all processes", async (t) => {
  const all = await SimulatedShards.start(t, { count: 3 });
  const admin = all.connect(1);
  const other = all.connect(2);
  const field = async (name: string): Promise<number> => {
    return Number(new RegExp(`${name}:(\\d+)`).exec(String(await admin.call("INFO")))?.[1]);
  };
  assert.equal(await admin.call("SAVE"), "OK");
  for (const key of all.keys()) await other.call(`SET ${key} ${"x".repeat(1_000)}`);
  await other.call(`GET ${all.keys()[0]}`);
  assert.equal(Math.floor((await field("total_net_input_bytes")) / 1_000), 3);
  await admin.call("CONFIG RESETSTAT");
  assert.ok((await field("total_net_input_bytes")) < 100);
  assert.equal(await field("rdb_changes_since_last_save"), 3);
  assert.equal(await other.call("BGSAVE"), "Background saving started");
  assert.equal(await field("rdb_changes_since_last_save"), 0);
});

for (const version of [2, 3]) {
  test(`RANDOMKEY in RESP${version} finds the only live key of all shards`, async (t) => {
    const all = await SimulatedShards.start(t, { count: 3 });
    const client = all.connect(0);
    const live = all.keyOn(1, "k5");
    const writes = Array.from({ length: 3_000 }, (_, n) => `SET k${n}x 1 PX 1000`);
    await client.pipeline(`HELLO ${version}`, `SET ${live} 1`, ...writes);
    // The pause keeps the expired keys from being removed.
    await client.call("CLIENT PAUSE 5000 WRITE");
    await all.time.advance(2_000);
    assert.deepEqual(await client.call("DBSIZE"), "3001");
    for (let draws = 0; draws < 10; draws++)
      assert.equal(await all.until(client.call("RANDOMKEY")), live);
  });
}
