import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { shardedServers } from "../../../test/support/sharded-server.ts";
import { open } from "../../engine/open/open.ts";

test("shard processes exit with their supervisor, and a failed start prints one line", async (t) => {
  const { dataDir, start } = shardedServers(t);
  const server = await start(["--processes", "2"]);
  await assert.rejects(start(), /: cronosdb: [^\n]*cannot be locked[^\n]*\n$/);
  await assert.rejects(open(dataDir), new RegExp(`held by process ${server.pid}\\. `));
  // This resolves when no process has the server's stderr open any more.
  assert.equal((await server.stop("SIGKILL")).signal, "SIGKILL");
  // These flags were left in a script. The database is already detached, so NATS is not contacted.
  assert.equal((await (await start(["--cluster", "127.0.0.1:1", "--detach"])).stop()).code, 0);
  renameSync(join(dataDir, "records"), join(dataDir, "away"));
  await assert.rejects(start(), /the log of shard 0 is missing/);
  renameSync(join(dataDir, "away"), join(dataDir, "records"));
  rmSync(join(dataDir, "shards/1"), { recursive: true });
  await assert.rejects(start(), /cronosdb: Database has data in .*shards\/1, which is missing/);
  await assert.rejects(start(["--processes", "2"]), /cronosdb: .*shards\/1, which is missing/);
});
