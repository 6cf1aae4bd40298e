/** `cronosdb backup --since` and `restore --at` with a server of several processes. */
import assert from "node:assert/strict";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { openRedis } from "../../src/cli/transfer/redis-connections.ts";
import { readAllTypes, writeAllTypes } from "../support/redis-types.ts";
import { runCommand } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

const keys = Array.from({ length: 30 }, (_, n) => `key:${n}`);

async function run(...words: string[]): Promise<void> {
  const { code, stderr } = await runCommand(words);
  assert.equal(code, 0, stderr);
}

test("incremental backups of several shards follow a scheduled backup and restore a point in time", async (t) => {
  const { folder, dataDir, start, connect } = shardedServers(t);
  const at = (name: string): string => join(folder, name);
  const flags = ["--processes", "2", "--log-keep", "10MB"];
  const first = await start(flags);
  await first.logged("All keys are on their shards", "ever");
  await first.stop();
  const server = await start([...flags, "--backup-dir", at("own")]);
  await server.logged("Backup made", "ever");
  const [name = ""] = await readdir(at("own"));
  const sunday = at(`own/${name}`);
  const monday = at("mon.backup");
  const tuesday = at("tue.backup");
  const ask = await connect(server);
  const setAll = (value: string) => ask("MSET", ...keys.flatMap((key) => [key, value]));
  await setAll("monday");
  await run("backup", dataDir, monday, "--since", sunday);
  await setAll("morning");
  const moment = Date.now();
  await until(() => Date.now() > moment);
  await setAll("evening");
  await run("backup", server.url(""), tuesday, "--since", monday);

  for (const [query, message] of [
    ["since=1&checksum=1", /has the shards 0, 1, but the previous backup has one shard/],
    ["since=1&checksum=1&shards=1:2", /query\.shards/],
    ["shards=1:2:3", /query\.shards/],
  ] as const) {
    const answer = await fetch(server.url(`/api/v1/backup?${query}`));
    assert.match(await answer.text(), message);
    assert.equal(answer.status, 400);
  }
  await server.stop();
  const ofOne = await runCommand(["backup", `${dataDir}/shards/1/`, at("one.backup")]);
  assert.match(ofOne.stderr, /is only one shard of a database/);

  await run("restore", sunday, monday, tuesday, at("restored"), "--at", String(moment));
  const restored = await connect(await start([], at("restored")));
  assert.equal(await restored("MGET", ...keys), String(keys.map(() => "morning")));
});

test("all types of keys and scripts are restored, also to another number of shards", async (t) => {
  const { folder, start } = shardedServers(t);
  const backup = join(folder, "all.backup");
  const restored = join(folder, "restored");
  const serve = async (processes: string, directory?: string) => {
    const server = await start(["--processes", processes], directory);
    await server.logged("All keys are on their shards", "ever");
    const link = await openRedis(`redis://${server.ready.resp}/3`);
    t.after(() => link.close());
    return { server, link };
  };
  const first = await serve("2");
  await writeAllTypes(first.link, 300);
  const sha = await first.link.request(["SCRIPT", "LOAD", "return redis.call('EXISTS', KEYS[1])"]);
  const expected = await readAllTypes(first.link);
  await run("backup", first.server.url(""), backup);
  await first.server.stop();
  await run("restore", backup, restored);
  const { server, link } = await serve("3", restored);
  assert.deepEqual(await readAllTypes(link), expected);
  const calls = ["list", "set", "zset", "stream"].map((key) => ["EVALSHA", String(sha), 1, key]);
  assert.deepEqual(await link.run(calls), [1, 1, 1, 1]);
  await server.stop();
  for (const shard of ["", "shards/1", "shards/2"]) await run("inspect", join(restored, shard));
});

test("a full backup lacks deleted data, and does not interrupt incremental backups", async (t) => {
  const { folder, start, connect } = shardedServers(t);
  const at = (name: string): string => join(folder, name);
  const server = await start(["--processes", "2"]);
  await server.logged("All keys are on their shards", "ever");
  const ask = await connect(server);
  await run("backup", server.url(""), at("first"));
  await ask("MSET", ...keys.flatMap((key) => [key, "deleted value"]));
  await ask("DEL", ...keys);
  await ask("SET", "left", "live value");
  const full = await (await fetch(server.url("/api/v1/backup"))).text();
  assert.deepEqual([full.includes("live value"), full.includes("deleted value")], [true, false]);
  await run("backup", server.url(""), at("second"), "--since", at("first"));
});
