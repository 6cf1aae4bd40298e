import assert from "node:assert/strict";
import { cpSync, existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCommand } from "../../../test/support/server-process.ts";
import { shardedServers } from "../../../test/support/sharded-server.ts";
import { openOnDiskBaseTree } from "../../engine/open/open-file-tree.ts";
import { open } from "../../engine/open/open.ts";
import { RealDisk } from "../../ports/real-disk.ts";

const keys = Array.from({ length: 100 }, (_, n) => `key:${n}`);

test("repairNodeAsStandalone() produces a working server, whichever store is empty", async (t) => {
  const { folder, dataDir, start, connect } = shardedServers(t);
  const server = await start(["--processes", "2"]);
  assert.equal(await (await connect(server))("MSET", ...keys.flatMap((key) => [key, key])), "OK");
  assert.equal((await server.stop()).code, 0);
  for (const shard of [".", "shards/1"]) {
    const engine = await open(join(dataDir, shard), { isShard: true });
    await engine.shardParts.shard.flush();
    await engine.close();
  }

  for (const [empty, left] of [
    ["shards/1", /^[3-6]\d$/],
    [".", /^0$/],
  ] as const) {
    // Simulate a node that was killed after only one shard had flushed its store.
    const node = join(folder, `node${empty.length}`);
    cpSync(dataDir, node, { recursive: true });
    rmSync(join(node, empty, "store"), { recursive: true });
    for (const shard of [".", "shards/1"]) {
      rmSync(join(node, shard, "records"), { recursive: true });
      writeFileSync(join(node, shard, "node"), JSON.stringify({ log: "today" }));
    }
    const asked = await runCommand(["repair", node]);
    assert.match(asked.stdout, /^WOULD BE LOST .*parts of transactions/);
    assert.match(asked.stdout, /^WOULD BE LOST Shard 1: all of it, because /m);
    assert.equal(/Shard 0: all of it/.test(asked.stdout), empty === ".");
    assert.ok(asked.code === 1 && !existsSync(join(node, "records")));
    const { stdout, stderr, code } = await runCommand(["repair", node, "--yes"]);
    assert.equal(code, 0, stderr);
    assert.equal(/All of shard 1: .* Its files are in/.test(stdout), empty === ".");
    const ask = await connect(await start([], node));
    assert.match(await ask("EXISTS", ...keys), left);
    assert.equal(await ask("MSET", ...keys.flatMap((key) => [key, "new"])), "OK");
  }
});

test("a node of one shard whose store is empty leaves its cluster only with --yes", async (t) => {
  const { dataDir } = shardedServers(t);
  await (await open(dataDir)).close();
  for (const name of ["records", "store"]) rmSync(join(dataDir, name), { recursive: true });
  await (
    await openOnDiskBaseTree(new RealDisk(), join(dataDir, "store"), { warn: () => {} })
  ).close();
  writeFileSync(join(dataDir, "node"), JSON.stringify({ log: "today" }));
  const asked = await runCommand(["repair", dataDir]);
  assert.match(asked.stdout, /^WOULD BE LOST .*Records 1 to the end/);
  await assert.rejects(open(dataDir), /belongs to a node/);
  assert.equal((await runCommand(["repair", dataDir, "--yes"])).code, 0);
  await (await open(dataDir)).close();
  assert.ok(!existsSync(join(dataDir, "node")));
});
