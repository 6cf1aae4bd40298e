/** Runs `cronosdb backup` against a server under write load, then starts a server on the copy. */
import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { TestContext } from "node:test";
import { createClient } from "redis";
import { waitForExit, runCommand, ServerProcess, startCommand } from "../support/server-process.ts";
import { until } from "../support/until.ts";

async function start(t: TestContext, dataDir: string) {
  const flags = ["--memtable-size", "1MB", "--backup-dir", `${dataDir}-own`];
  const server = await ServerProcess.start(dataDir, flags);
  const client = createClient({ url: `redis://${server.ready.resp ?? ""}` });
  client.on("error", () => {});
  await client.connect();
  t.after(async () => {
    client.destroy();
    await server.stop("SIGKILL");
  });
  return { client, http: server.ready.http ?? "" };
}

const directory = await mkdtemp(join(tmpdir(), "cronosdb-backup-"));
// Remove the directory only after the tests have stopped the servers that write backups to it.
after(() => rm(directory, { recursive: true }));

test("a backup of a running server contains all previously acknowledged writes", async (t) => {
  const dataDir = join(directory, "data");
  const to = join(directory, "copy");
  const { client, http } = await start(t, dataDir);
  const writer = { keys: 0, isDone: false };
  const writing = (async () => {
    for (; !writer.isDone; writer.keys++) await client.set(`${writer.keys}`, "v".repeat(10_000));
  })();
  await until(() => writer.keys >= 500);
  const before = writer.keys;
  const { code, stdout, stderr } = await runCommand(["backup", dataDir, to]);
  const file = join(directory, "file");
  const remote = await runCommand(["backup", http, file]);
  writer.isDone = true;
  await writing;
  assert.equal(code, 0, stderr);
  assert.equal(remote.code, 0, remote.stderr);
  await checkFile(file, `${file}-copy`);
  const [own = ""] = await readdir(`${dataDir}-own`);
  assert.match(own, /^cronosdb-20.*Z-[\da-f]{12}\.backup$/);
  const metrics = await (await fetch(`http://${http}/metrics`)).text();
  assert.match(metrics, /^cronosdb_backup_last_success_timestamp_seconds \d+/m);
  const newer = await runCommand(["backup", http, `${file}-3`, "--since", file]);
  assert.match(newer.stdout + newer.stderr, /Copied|let the server keep more with --log-keep/);
  const refused = await runCommand(["backup", `nobody:secret@${http}`, `${file}-2`]);
  assert.match(refused.stderr, /Cannot back up [^@]* answers 401: Invalid credentials/);
  assert.match(stdout, /^Copied .* up to record \d+\n$/);
  assert.equal((await runCommand(["backup", dataDir, to])).code, 2);
  assert.equal((await runCommand(["inspect", to])).code, 0);
  for (const copy of [to, `${file}-copy`]) {
    const keys = await (await start(t, copy)).client.dbSize();
    assert.ok(keys >= before && keys <= writer.keys, `${before} <= ${keys} <= ${writer.keys}`);
  }
});

async function checkFile(file: string, to: string): Promise<void> {
  const checked = await runCommand(["restore", "--check", file]);
  assert.match(checked.stdout, /^Verified .*MB, up to record \d+, as of 20/, checked.stderr);
  const restored = await runCommand(["restore", file, to]);
  assert.match(restored.stdout, /^Restored .*MB, up to record \d+, as of 20/, restored.stderr);
  assert.equal((await runCommand(["restore", file, to])).code, 2);
}

test("a command reports in one line that its standard output is full", async () => {
  const launcher = ["sh", "-c", 'exec "$@" >/dev/full', "sh"];
  const { code, stderr } = await waitForExit(startCommand(["completion", "bash"], { launcher }));
  assert.equal(code, 1);
  assert.match(stderr, /^cronosdb: Cannot write to standard output: ENOSPC[^\n]*\n$/);
});
