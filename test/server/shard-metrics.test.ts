import assert from "node:assert/strict";
import { test } from "node:test";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

test("/metrics counts the conflicts and commits of all shards", async (t) => {
  const servers = shardedServers(t);
  const server = await servers.start(["--processes", "2"]);
  const [one, other] = [await servers.connect(server), await servers.connect(server)];
  const read = async (name: string): Promise<number> => {
    const text = await (await fetch(server.url("/metrics"))).text();
    return Number(new RegExp(`^cronosdb_${name} (.+)$`, "m").exec(text)?.[1]);
  };
  for (let n = 0; n < 20; n++) {
    await one("WATCH", `key:${n}`);
    await other("SET", `key:${n}`, "1");
    for (const command of [["MULTI"], ["SET", `key:${n}`, "2"], ["EXEC"]]) await one(...command);
  }
  await until(async () => (await read("watch_conflicts_total")) >= 20);
  assert.equal(await read("watch_conflicts_total"), 20);
  assert.equal(await read("recovery_seconds_count"), 2);
  assert.ok((await read("commit_seconds_count")) >= 20);
  await until(async () => (await read('shard_keys\\{shard="1"\\}')) > 0);
});

test("/metrics and LATENCY cover the clients and transactions of all processes", async (t) => {
  const servers = shardedServers(t);
  const server = await servers.start(["--processes", "2"]);
  const clients = [];
  for (let n = 0; n < 6; n++) clients.push(await servers.connect(server));
  const [first = assert.fail()] = clients;
  const read = async (name: string): Promise<number> => {
    const text = await (await fetch(server.url("/metrics"))).text();
    return Number(new RegExp(`^cronosdb_${name} (.+)$`, "m").exec(text)?.[1]);
  };
  await until(async () => (await read('shard_slots\\{shard="1"\\}')) === 8_192);
  for (const name of ["resp_commands_total", "resp_command_duration_seconds_count"]) {
    const before = await read(name);
    for (const [n, client] of clients.entries()) await client("SET", `key:${n}`, "1");
    assert.equal((await read(name)) - before, 6, name);
  }
  assert.equal(await read("resp_clients"), 6);
  for (let n = 0; n < 6; n++) {
    await first("BEGIN");
    await first("SET", `key:${n}`, "2");
    assert.ok((await read("transactions_open")) >= 1);
    await first("ROLLBACK");
  }

  for (const client of clients) await client("ECHO", "x");
  assert.match(await first("LATENCY", "HISTOGRAM", "echo"), /^echo,calls,6,histogram_usec,/);
  await first("CONFIG", "SET", "latency-monitor-threshold", "1");
  await first("EVAL", "for i = 1, 5000000 do end", "1", "key:0");
  await first("CONFIG", "SET", "latency-monitor-threshold", "0");
  const history = await first("LATENCY", "HISTORY", "command");
  assert.match(history, /^\d+,\d+/);
  for (const client of clients) {
    assert.equal(await client("LATENCY", "HISTORY", "command"), history);
    assert.match(await client("LATENCY", "GRAPH", "command"), /^command - high/);
  }
  assert.equal(await first("LATENCY", "RESET", "command"), "1");
  for (const client of clients) assert.equal(await client("LATENCY", "HISTORY", "command"), "");
});
