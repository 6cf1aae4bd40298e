import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Cluster } from "ioredis";
import { createCluster } from "redis";
import { longTimeoutOptions } from "../../../test/support/cluster-deadlines.ts";
import { findServer } from "../../../test/support/real-server.ts";
import { shardedServers } from "../../../test/support/sharded-server.ts";
import { until } from "../../../test/support/until.ts";
import { must } from "../../base/assert.ts";
import { connect as connectLibrary } from "../../client/connect.ts";

test("all protocols and clients of Redis Cluster see the same keys", async (t) => {
  const { start } = shardedServers(t);
  const server = await start(["--processes", "2"]);
  const { port } = await until(() => server.shards[1]);
  const ioredis = new Cluster([{ host: "127.0.0.1", port }], {
    slotsRefreshTimeout: longTimeoutOptions.timeoutMs,
  });
  await Promise.all([ioredis.set("a", "1"), ioredis.set("b", "2")]);
  await assert.rejects(ioredis.mget("a", "b"), /CROSSSLOT/);
  ioredis.disconnect();
  const nodeRedis = createCluster({ rootNodes: [{ url: `redis://127.0.0.1:${port}` }] });
  await nodeRedis.connect();
  assert.deepEqual([await nodeRedis.incr("a"), await nodeRedis.incr("b")], [2, 3]);
  await nodeRedis.close();

  const db = await connectLibrary(must(server.ready.grpc ?? undefined));
  // The second namespace's ordered map is on shard 1.
  for (const name of ["first", "second"]) await db.namespaces.create(name);
  await db.transact(async (tx) => {
    await tx.zmap("second").set("k", "v");
    await tx.keys().increment("a", await tx.keys().increment("b"));
    await tx.events.publish({ topic: "t", id: "1", at: Date.now() + 60_000, payload: "x" });
  });
  assert.equal(String(await db.keys.get("a")), "6");
  await db.close();
  const body = JSON.stringify({ command: ["MGET", "a", "b"] });
  const headers = { "content-type": "application/json" };
  const answer = await fetch(server.url("/api/v1/command"), { method: "POST", headers, body });
  assert.match(await answer.text(), /\["6","4"\]/);
  const range = { method: "POST", headers, body: '{"command":["ZGETRANGE","*","*"]}' };
  const entries = await fetch(server.url("/api/v1/command?namespace=second"), range);
  assert.match(await entries.text(), /\[\["k","v"\]\]/);

  const cli = findServer("redis-cli");
  if (cli === undefined) return;
  const check = String(execFileSync(cli, ["--cluster", "check", `127.0.0.1:${port}`]));
  assert.match(check, /2 keys in 2 masters[^]*All 16384 slots covered/);
});

test("a reload reaches every process, and only a reload does", async (t) => {
  const { folder, start, connect } = shardedServers(t);
  const file = join(folder, "config.json");
  writeFileSync(file, JSON.stringify({ processes: 2, requirepass: "first" }));
  const server = await start(["--config", file]);
  writeFileSync(
    file,
    JSON.stringify({ processes: 2, requirepass: "second", "resp-documents": "json" }),
  );
  const reloaded = server.logged("The settings were reloaded");
  server.signal("SIGHUP");
  await reloaded;
  const shards = new Set<number>();
  // The other processes reload shortly afterwards.
  await until(async () => {
    const ask = await connect(server);
    if ((await ask("AUTH", "second").catch(String)) !== "OK") return false;
    if (!(await ask("SESSION.ATTRIBUTE", "LIST")).includes("json")) return false;
    await assert.rejects(ask("AUTH", "first"), /WRONGPASS/);
    shards.add(Number(await ask("CLIENT", "ID")) % 64);
    return shards.size === 2;
  });
  writeFileSync(file, "{");
  const ready = server.logged('"shard":0,"process"');
  process.kill(must(server.shards[0]).pid, "SIGKILL");
  await ready;
  const ask = await connect(server);
  assert.deepEqual([await ask("AUTH", "second"), await ask("DBSIZE")], ["OK", "0"]);
});

test("a crash of shard 0 does not undo a change of the configured password", async (t) => {
  const { folder, start, connect } = shardedServers(t);
  const file = join(folder, "config.json");
  writeFileSync(file, JSON.stringify({ processes: 2, requirepass: "old" }));
  const server = await start(["--config", file]);
  const before = await connect(server);
  await before("AUTH", "old");
  assert.equal(await before("CONFIG", "SET", "requirepass", "new"), "OK");
  const ready = server.logged('"shard":0,"process"');
  process.kill(must(server.shards[0]).pid, "SIGKILL");
  await ready;
  const after = await connect(server);
  await assert.rejects(after("AUTH", "old"), /WRONGPASS/);
  assert.equal(await after("AUTH", "new"), "OK");
});
