import assert from "node:assert/strict";
import { cpSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCommand } from "../../../test/support/server-process.ts";
import { shardedServers } from "../../../test/support/sharded-server.ts";
import { must } from "../../base/assert.ts";
import { open } from "../../engine/open/open.ts";

const keys = Array.from({ length: 300 }, (_, n) => `key:${n}`);
const spread = "All keys are on their shards";

test("a database is sharded, survives process crashes, and becomes one shard again", async (t) => {
  const { folder, dataDir, start, connect } = shardedServers(t);
  const before = await open(dataDir);
  await Promise.all(keys.map((key) => before.keys.set(key, key)));
  await before.close();
  const server = await start(["--processes", "3"]);
  const ask = await connect(server);
  assert.equal(await ask("MGET", ...keys), String(keys));
  await server.logged(spread, "ever");
  const metrics = await (await fetch(server.url("/metrics"))).text();
  assert.match(metrics, /^cronosdb_shard_keys\{shard="2"\} (?:9|10|11)\d$/m);

  const ready = server.logged('"shard":0,"process"');
  process.kill(must(server.shards[0]).pid, "SIGKILL");
  await ready;
  assert.equal(await (await connect(server))("MGET", ...keys), String(keys));
  const file = join(folder, "backup");
  const copy = join(folder, "copy");
  assert.equal((await runCommand(["backup", server.url(""), file])).code, 0);
  assert.equal((await runCommand(["restore", file, join(folder, "restored")])).code, 0);
  assert.equal((await runCommand(["backup", join(folder, "restored"), copy])).code, 0);
  assert.equal((await server.stop()).code, 0);
  await assert.rejects(open(dataDir), /has 3 shards/);

  const smaller = await start(["--processes", "1"], copy);
  await smaller.logged(spread, "ever");
  assert.equal((await smaller.stop()).code, 0);
  assert.ok(!existsSync(join(copy, "shards")));
  const after = await open(copy);
  assert.equal(await after.keys.exists(...keys), keys.length);
  await after.close();
});

test("shards are added and drained while the server runs, and it remembers them", async (t) => {
  const { folder, dataDir, start, connect } = shardedServers(t);
  const server = await start(["--processes", "2"]);
  assert.equal(await (await connect(server))("MSET", ...keys.flatMap((key) => [key, key])), "OK");
  const cluster = async (words: string): Promise<string> => {
    const { stdout, stderr } = await runCommand(["cluster", ...words.split(" "), server.url("")]);
    return stdout + stderr;
  };
  assert.match(await cluster("add"), /^2 +up +5462 +(?:9|10|11)\d /m);
  assert.doesNotMatch(await cluster("drain --shard 2"), /^2 /m);
  assert.match(await cluster("move --shard 2 --slots 0-99"), /^2 +up +100 /m);
  assert.match(
    await cluster("move --shard 1 --namespace global"),
    /^Shard 1 is the home of global$/m,
  );
  assert.match(await cluster("move --shard 1 --namespace none"), /^cronosdb: .*none/);
  assert.match(await cluster("move --shard 1 --slots a-b"), /first-last: got "a-b"/);
  assert.match(await cluster("drain"), /Exactly one of shard and node/);
  assert.equal((await server.stop()).code, 0);
  assert.ok(existsSync(join(dataDir, "shards/2")));

  const last = join(dataDir, "shards/2");
  const copy = join(folder, "copy");
  cpSync(last, copy, { recursive: true });
  const again = await start();
  assert.equal(await (await connect(again))("MGET", ...keys), String(keys));
  assert.match((await runCommand(["cluster", "status", again.url("")])).stdout, /^2 +up +100 /m);
  assert.equal((await again.stop()).code, 0);

  rmSync(last, { recursive: true });
  cpSync(copy, last, { recursive: true });
  await assert.rejects(start(), /cronosdb: Shard 2 is an older copy: .*repair --yes` on shards\/2/);
  assert.match((await runCommand(["repair", last, "--yes"])).stdout, /^LOST .*an older copy/);
  assert.equal(await (await connect(await start()))("MGET", ...keys), String(keys));
});

test("points are stored on all shards, and survive process crashes", async (t) => {
  const server = await shardedServers(t).start(["--processes", "2"]);
  await server.logged(spread, "ever");
  const post = (path: string, body = "") => fetch(server.url(path), { method: "POST", body });
  await post("/query?q=CREATE DATABASE db");
  // The bodies are large enough that, from the third write on, either process may parse them.
  for (let time = 1; time <= 6; time++) {
    const lines = keys.map((key) => `measurement,key=${key} value=${time} ${time}`);
    assert.equal((await post("/write?db=db", lines.join("\n"))).status, 204);
  }
  const ready = server.logged('"shard":1,"process"');
  process.kill(must(server.shards[1]).pid, "SIGKILL");
  await ready;
  const answer = await post("/query?db=db&q=SELECT count(value), sum(value) FROM /./");
  assert.match(await answer.text(), /,1800,6300\]/);
});
