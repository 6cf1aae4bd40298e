import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCommand } from "../../../test/support/server-process.ts";
import { shardedServers } from "../../../test/support/sharded-server.ts";
import { must } from "../../base/assert.ts";
import { open } from "../../engine/open.ts";

const keys = Array.from({ length: 300 }, (_, n) => `key:${n}`);
const spread = "All keys are on their shards";

test("a database is spread, survives its processes, and becomes one shard again", async (t) => {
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
  const [file, copy] = [join(folder, "backup"), join(folder, "copy")];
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
