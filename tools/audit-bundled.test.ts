import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { gunzipSync } from "node:zlib";
import { waitForExit } from "../test/support/server-process.ts";
import { bundledComponents } from "./bundled-packages.ts";
import { projectRoot } from "./source-tree.ts";

/**
 * Runs the audit against a mock registry that returns the given advisories or has no audit service.
 */
async function auditWith(t: TestContext, advisories?: object) {
  let asked: Record<string, string[]> = {};
  const registry = createServer(async (request, response) => {
    const body = await buffer(request);
    const isAudit = request.url?.endsWith("/advisories/bulk") && advisories !== undefined;
    if (isAudit) asked = JSON.parse(gunzipSync(body).toString());
    response.writeHead(isAudit ? 200 : 404).end(JSON.stringify(isAudit ? advisories : {}));
  });
  await once(registry.listen(0, "127.0.0.1"), "listening");
  const cache = await mkdtemp(join(tmpdir(), "cronosdb-npm-"));
  t.after(() => (registry.close(), rm(cache, { recursive: true })));
  const env = {
    PATH: process.env.PATH,
    npm_config_cache: cache,
    npm_config_registry: `http://127.0.0.1:${(registry.address() as AddressInfo).port}/`,
    npm_config_update_notifier: "false",
  };
  const script = join(projectRoot, "dist/tools/audit-bundled.js");
  const child = spawn(process.execPath, [script], { env, stdio: ["ignore", "pipe", "pipe"] });
  return { ...(await waitForExit(child)), asked };
}

test("the audit checks every bundled version, and fails on a severe advisory", async (t) => {
  const advisory = { id: 1, title: "Flaw", url: "u", severity: "high", vulnerable_versions: "*" };
  const { code, stdout, stderr, asked } = await auditWith(t, { fastify: [advisory] });
  assert.deepEqual([code, stderr], [1, ""]);
  assert.match(stdout, /^fastify \(high\): Flaw u\nAudited \d+ bundled packages/);
  for (const { name, version } of bundledComponents(projectRoot)) {
    assert.ok(asked[name]?.includes(version), name);
  }
});

test("the audit reports that it was skipped if the registry has no audit service", async (t) => {
  const { code, stdout } = await auditWith(t);
  assert.equal(code, 0);
  assert.match(stdout, /^NOT AUDITED: .*404/);
});
