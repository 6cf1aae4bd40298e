/** The server, its shards and its backups, in processes that simulate macOS and Windows. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { runCommand } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { simulatedPlatform } from "../support/simulated-platform.ts";

const keys = Array.from({ length: 30 }, (_, n) => `key:${n}`);

for (const platform of ["darwin", "win32"] as const) {
  test(`two shards in a long path serve, and are backed up on ${platform}`, async (t) => {
    if (process.platform !== "linux") return t.skip("pipes are simulated with abstract sockets");
    const environment = simulatedPlatform(platform);
    const { folder, start, connect } = shardedServers(t, { environment });
    const dataDir = join(folder, "long".repeat(40));
    const backup = join(folder, "all.backup");
    const server = await start(["--processes=2"], dataDir);
    await server.logged("All keys are on their shards", "ever");
    assert.equal(server.shards.length, 2);
    const ask = await connect(server);
    assert.equal(await ask("MSET", ...keys.flatMap((key) => [key, key])), "OK");
    await assert.rejects(start([], dataDir), /held by process/);
    const { code, stderr } = await runCommand(["backup", dataDir, backup], environment);
    assert.equal(code, 0, stderr);
    assert.equal((await server.stop()).code, 0);

    const restored = join(folder, "restored");
    assert.equal((await runCommand(["restore", backup, restored], environment)).code, 0);
    const askAgain = await connect(await start([], restored));
    assert.equal(await askAgain("MGET", ...keys), keys.join());
  });
}
