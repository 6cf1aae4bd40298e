/**
 * Opens the directories in ae29316c.tar.gz, which servers of that commit wrote (see
 * server-directories.ts). Their collated indexes use the first version of folding and are rebuilt.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import type { Engine } from "../../src/engine/engine.ts";
import { open } from "../../src/engine/open/open.ts";
import { connect } from "../../src/index.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { checkDocumentRows } from "../support/document-rows.ts";
import { runCommand } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { checkCommands, checkFormat2 } from "./format-2-contents.ts";

function unpack(t: TestContext, name: string) {
  const servers = shardedServers(t);
  const archive = join(projectRoot, "test/upgrade/ae29316c.tar.gz");
  execFileSync("tar", ["xzf", archive, "-C", servers.folder, name]);
  return { ...servers, path: join(servers.folder, name) };
}

async function restored(backup: string): Promise<string> {
  const path = `${backup}-restored`;
  const { code, stderr } = await runCommand(["restore", backup, path]);
  assert.equal(code, 0, stderr);
  return path;
}

/** Opens a directory and checks all of it; returns the warnings. */
async function checkDirectory(path: string): Promise<readonly string[]> {
  const warnings: string[] = [];
  const engine = await open(path, { warn: (message) => void warnings.push(message) });
  try {
    await checkFormat2(engine);
    await rebuilt(engine);
    checkDocumentRows(engine.openSession().view());
    assert.equal(engine.users.find("ann")?.access.state.isOn, true);
  } finally {
    await engine.close();
  }
  return warnings;
}

async function rebuilt({ documents }: Engine): Promise<void> {
  do await setImmediate();
  while (documents.counts().indexBuilds > 0);
}

for (const name of ["closed", "killed", "closed.backup"]) {
  test(`format 2 opens with all data, and its collations are rebuilt: ${name}`, async (t) => {
    const { path } = unpack(t, name);
    const warnings = await checkDirectory(name.endsWith(".backup") ? await restored(path) : path);
    const [ids = "", rebuilding = "", searches = "", duplicates = "", ...others] =
      warnings.toSorted();
    assert.match(ids, /^Indexing the ids of buckets with a collation .*: 1$/);
    assert.match(rebuilding, /^Rebuilding indexes with a collation .*: 22$/);
    assert.match(searches, /^Rebuilding text and geo indexes .*: 3$/);
    assert.match(duplicates, /^Unique index 'name' of global.members has documents .*se" \}$/);
    assert.deepEqual(others, []);
  });
}

test("format 2 opens with all data, and its collations are rebuilt: shards", async (t) => {
  const servers = unpack(t, "shards");
  const server = await servers.start([], servers.path);
  const db = await connect(String(server.ready.grpc));
  t.after(() => db.close());
  await checkFormat2(db);
  await server.logged("Unique index 'name' of global.members has documents", "ever");
  await checkCommands(await servers.connect(server));
  assert.equal(server.shards.length, 3);
});
