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
