/**
 * shards.tar.gz has three shards that were killed while clients atomically incremented the keys a,
 * b and c. Each key is on a different shard, and the last transaction is still prepared. The
 * archive also has the user ann, and the hash h in the namespace shop.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { projectRoot } from "../../tools/source-tree.ts";
import { shardedServers } from "../support/sharded-server.ts";

test("a directory with several shards opens with all its data", async (t) => {
  const { folder, start, connect } = shardedServers(t);
  execFileSync("tar", ["xzf", join(projectRoot, "test/upgrade/shards.tar.gz"), "-C", folder]);
  const server = await start();
  const ask = await connect(server);
  assert.equal(server.shards.length, 3);
  assert.equal(await ask("AUTH", "ann", "secret"), "OK");
  assert.match(await ask("MGET", "a", "b", "c"), /^([1-9]\d*),\1,\1$/);
  assert.equal(await ask("DBSIZE"), "3");
  await ask("NAMESPACE", "USE", "shop");
  assert.equal(await ask("HGETALL", "h"), "f,1");
});
