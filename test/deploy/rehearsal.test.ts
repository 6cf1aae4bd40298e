import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { projectRoot } from "../../tools/source-tree.ts";
import { requireServer } from "../support/real-server.ts";

test("the steps of deploy.md work with the packed package and the npm registry", (t) => {
  if (requireServer(t, "nats-server") === undefined) return;
  const program = join(projectRoot, "dist/tools/rehearse-deploy.js");
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: process.env["TEST_EXTRA_CA_CERTS"] };
  const options = { env, encoding: "utf8" } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, [program], options);
  assert.equal(status, 0, stdout + stderr);
  assert.match(stdout, /all of it passed/);
});
