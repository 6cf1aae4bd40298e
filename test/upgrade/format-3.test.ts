/** Opens the directories in 6e47689f.tar.gz, written by release 0.2.0. See format-3-contents.ts. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { open } from "../../src/engine/open/open.ts";
import * as current from "../../src/index.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { checkDocumentRows } from "../support/document-rows.ts";
import { runCommand } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { checkFormat3, checkPlacement, mongoFlags } from "./format-3-contents.ts";

const archive = join(projectRoot, "test/upgrade/6e47689f.tar.gz");

for (const name of ["killed", "shards", "shards.backup"]) {
  test(`format 3 opens with all data, and its unfinished work continues: ${name}`, async (t) => {
    const { folder, dataDir, start } = shardedServers(t);
    execFileSync("tar", ["xzf", archive, "-C", folder, name]);
    const isBackup = name.endsWith(".backup");
    if (isBackup) {
      const { code, stderr } = await runCommand(["restore", join(folder, name), dataDir]);
      assert.equal(code, 0, stderr);
    }
    const path = isBackup ? dataDir : join(folder, name);
    const server = await start(mongoFlags, path);
    if (name !== "killed") await checkPlacement(server);
    await checkFormat3(server, current);
    if (name !== "killed") return;
    await server.stop("SIGTERM");
    const engine = await open(path);
    try {
      checkDocumentRows(engine.openSession().view());
    } finally {
      await engine.close();
    }
  });
}
