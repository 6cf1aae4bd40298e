import assert from "node:assert/strict";
import { test } from "node:test";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import { respScenario } from "../../../../test/support/resp-fixture.ts";
import { formatHumanReadableBytes } from "./info.ts";

respScenario("INFO shows sections, or those that were asked for", async (_, client) => {
  client.ask("INFO");
  const all = await client.match(/# Keyspace\r\n\r\n$/);
  assert.match(all, /# Server\r\nredis_version:7\.0\.15\r\n/);
  assert.match(all, /\r\ncronosdb_version:\d+\.\d+\.\d+\r\n/);
  client.ask("INFO clients CLUSTER");
  const some = await client.match(/cluster_enabled:0\r\n\r\n$/);
  assert.match(some, /^\$\d+\r\n# Clients\r\nconnected_clients:1\r\n[^]*\r\n\r\n# Cluster\r\n/);
  assert.doesNotMatch(some, /redis_version/);
});

test("INFO keyspace counts the keys of the namespace, and those that expire", async () => {
  const database = await respDatabase();
  try {
    const client = await database.connect();
    await client.check("INFO keyspace", "$12\r\n# Keyspace\r\n\r\n");
    client.ask("SET a 1 EX 100", "SET b 1", "HSET h f v", "EXPIRE h 100", "PERSIST a");
    client.ask("SET b 2 EX 5", "DEL b", "RENAME h g", "INFO keyspace");
    const told = await client.match(/db0:keys=2,expires=1,avg_ttl=\d+\r\n\r\n$/);
    const ttl = Number(/avg_ttl=(\d+)/.exec(told)?.[1]);
    assert.ok(ttl > 90_000 && ttl <= 100_000, told);
  } finally {
    await database.close();
  }
});

test("INFO has the fields that dashboards use: keyspace hits, commands and memory", async () => {
  const database = await respDatabase();
  try {
    const client = await database.connect();
    client.ask("SET a 1", "GET a", "GET no", "MGET a no no", "HGET no f", "EXISTS a", "INCR a");
    client.ask("GETDEL a", "INFO stats", "INFO memory");
    const told = await client.match(/maxmemory_policy:noeviction\r\n\r\n$/);
    assert.match(told, /\r\nkeyspace_hits:4\r\nkeyspace_misses:4\r\n/);
    assert.match(told, /\r\ninstantaneous_ops_per_sec:\d+\r\n/);
    assert.match(told, /\r\nused_memory_human:0B\r\n/);
    client.ask("CONFIG RESETSTAT", "INFO stats");
    await client.match(/keyspace_hits:0\r\nkeyspace_misses:0\r\n[^]*\r\n\r\n$/);
    assert.deepEqual([512, 1024, 1_572_864].map(formatHumanReadableBytes), [
      "512B",
      "1.00K",
      "1.50M",
    ]);
  } finally {
    await database.close();
  }
});

test("INFO counts the bytes of requests and replies until CONFIG RESETSTAT", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const client = await database.connect();
  await client.check("PING", "+PONG\r\n");
  await client.check("CONFIG RESETSTAT", "+OK\r\n");
  await client.check("SET a 1", "+OK\r\n");
  client.ask("INFO stats");
  const stats = await client.match(/tracking_total_prefixes:0\r\n\r\n$/);
  // The SET request has 27 bytes and the INFO request has 25. The output is two OK replies.
  assert.match(stats, /\ntotal_net_input_bytes:52\r\ntotal_net_output_bytes:10\r/);
  assert.match(stats, /\ntotal_reads_processed:2\r\ntotal_writes_processed:2\r/);
});
