/** Tests the behaviour that container platforms rely on: probes, the health check and signals. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { projectRoot } from "../../tools/source-tree.ts";
import { CertificateAuthority, writePemFiles } from "../support/certificates.ts";
import { freePort } from "../support/real-server.ts";
import { runCommand } from "../support/server-process.ts";
import { shardedServers } from "../support/sharded-server.ts";
import { until } from "../support/until.ts";

for (const processes of ["1", "2"]) {
  test(`a slow start with --processes ${processes} is alive, but not ready`, async (t) => {
    const { dataDir, start } = shardedServers(t);
    // Startup blocks while the server reads this pipe.
    const lock = join(dataDir, "LOCK");
    mkdirSync(dataDir);
    execFileSync("mkfifo", [lock]);
    const address = `127.0.0.1:${await freePort()}`;
    const get = async (path: string): Promise<string> => {
      const response = await fetch(`http://${address}${path}`);
      return `${response.status} ${await response.text()}`;
    };
    const started = start(["--http-addr", address, "--processes", processes]);
    const pipe = await open(lock, "w");
    try {
      await until(async () => (await get("/health/live").catch(String)) === "200 starting\n");
      assert.equal(await get("/health"), "503 starting\n");
      assert.match(await get("/health/ready"), /^503 .*starting/);
    } finally {
      rmSync(lock);
      await pipe.close();
      await started;
    }
    assert.equal(await get("/health"), "200 OK\n");
    assert.equal(await get("/health/live"), "200 OK\n");
    const { code, stdout } = await (await started).stop();
    assert.deepEqual([code, stdout.trim().split("\n").length], [0, 1]);
  });
}

test("cronosdb health reads the server's port and TLS setting from its ready file", async (t) => {
  const { folder, start } = shardedServers(t);
  const authority = new CertificateAuthority();
  const { cert, key, ca } = writePemFiles(t, { ...authority.issue(), ca: authority.cert });
  const file = join(folder, "ready.json");
  const tls = ["--tls-only", "--tls-cert", cert, "--tls-key", key, "--tls-ca", ca];
  const server = await start([...tls, "--ready-file", file]);
  const health = (...flags: string[]) => runCommand(["health", "--ready-file", file, ...flags]);
  const { code, stderr } = await health();
  assert.match(`${code} ${stderr}`, /^1 .*pass --client-cert/);
  assert.equal((await health("--client-cert", cert, "--client-key", key)).code, 0);
  await server.stop();
  assert.ok(!existsSync(file));
});

/** Returns a copy of the launcher, with a program that gets SIGTERM while it loads. */
function launcherOfSignalledProgram(t: TestContext): string {
  const { folder } = shardedServers(t);
  const bin = join(folder, "bin/cronosdb.js");
  const main = join(folder, "dist/src/cli/main.js");
  for (const path of [bin, main]) mkdirSync(join(path, ".."), { recursive: true });
  copyFileSync(join(projectRoot, "bin/cronosdb.js"), bin);
  writeFileSync(join(folder, "package.json"), '{"type":"module"}');
  writeFileSync(main, "process.kill(process.pid); setTimeout(process.exit, 10_000, 99);");
  return bin;
}

test("a server exits with 0 on a SIGTERM that arrives while it loads", (t) => {
  const bin = launcherOfSignalledProgram(t);
  const ends = ["serve", "backup"].map((command) => spawnSync(process.execPath, [bin, command]));
  assert.deepEqual(
    ends.map(({ status, signal }) => status ?? signal),
    [0, "SIGTERM"],
  );
});

test("as process 1, every command exits on a SIGTERM that arrives while it loads", (t) => {
  const asProcess1 = ["--user", "--map-root-user", "--pid", "--fork", "--kill-child"];
  if (spawnSync("unshare", [...asProcess1, "true"]).status !== 0) return t.skip("No namespaces");
  const bin = launcherOfSignalledProgram(t);
  const statusOf = (command: string) => {
    return spawnSync("unshare", [...asProcess1, process.execPath, bin, command]).status;
  };
  return assert.deepEqual(["serve", "backup"].map(statusOf), [0, 143]);
});
