/** Only the server's OS account, and accounts that were granted access, can read its files. */
import assert from "node:assert/strict";
import { chmodSync, chownSync, lstatSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { execFileSync, spawnSync } from "node:child_process";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { rebuildLmdbTree } from "../../src/store/lmdb/rebuild-lmdb-tree.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { runCommand, ServerProcess } from "../support/server-process.ts";

// The servers inherit this umask, so they cannot rely on it to keep files private.
process.umask(0);

function directoryFor(t: TestContext): string {
  const parent = mkdtempSync(join(tmpdir(), "cronosdb-private-"));
  t.after(() => rmSync(parent, { recursive: true }));
  return parent;
}

/**
 * Returns the permission bits of a directory and its contents. Files that a running server removes
 * meanwhile are skipped.
 */
function modes(directory: string): Map<string, string> {
  const paths = readdirSync(directory, { recursive: true }).map(String);
  return new Map(
    ["", ...paths].flatMap((path) => {
      const found = lstatSync(join(directory, path), { throwIfNoEntry: false });
      return found ? [[path, (found.mode & 0o777).toString(8).padStart(3, "0")]] : [];
    }),
  );
}

function assertPrivate(directory: string, needed: readonly RegExp[]): void {
  const found = modes(directory);
  for (const [path, mode] of found) {
    const now = lstatSync(join(directory, path), { throwIfNoEntry: false });
    if (now === undefined) continue;
    assert.equal(mode, now.isDirectory() ? "700" : "600", `${path} has mode ${mode}`);
  }
  const names = [...found.keys()];
  for (const name of needed)
    assert.ok(
      names.some((each) => name.test(each)),
      `no ${name}`,
    );
}

async function use(server: ServerProcess): Promise<void> {
  const post = async (path: string, body: string, type: string): Promise<void> => {
    const headers = { "content-type": type };
    const response = await fetch(server.url(path), { method: "POST", headers, body });
    assert.ok(response.ok, await response.text());
  };
  const event = JSON.stringify({ id: "a", delayMs: 0, payload: "p" });
  await post("/api/v1/topics/t/events", event, "application/json");
  await post("/query?q=CREATE%20DATABASE%20db", "", "text/plain");
  const lines = Array.from({ length: 20_000 }, (_, at) => `m,h=${at % 10} v=${at} ${at}000000`);
  for (let times = 0; times < 4; times++) {
    await post("/write?db=db", lines.join("\n"), "text/plain");
  }
}

test("all files created by a server, a backup or a repair are private to their owner", async (t) => {
  const parent = directoryFor(t);
  const data = join(parent, "above", "data");
  const copy = join(parent, "copy");
  const small = ["--memtable-size", "16KB", "--series-head-size", "16KB", "--segment-size", "1MB"];
  const server = await ServerProcess.start(data, small);
  await use(server);
  const inUse = [/^LOCK$/, /^LOCK\../, /^in-work$/, /segment$/, /base\.mdb-lock$/, /\.run$/];
  assertPrivate(
    join(parent, "above"),
    inUse.map(({ source }) => {
      return new RegExp(source.replace("^", "^data/"));
    }),
  );
  assert.equal((await runCommand(["backup", data, copy])).code, 0);
  assertPrivate(copy, [/segment$/, /base\.mdb$/, /\.run$/]);
  await server.stop();
  await rebuildLmdbTree(join(data, "store"));
  assert.equal((await runCommand(["repair", data])).code, 0);
  assertPrivate(data, [/base\.mdb$/]);
});

test("a directory of an earlier version is closed to others, not to its group", async (t) => {
  const parent = directoryFor(t);
  const archive = join(projectRoot, "test/upgrade/records.tar.gz");
  execFileSync("tar", ["xzf", archive, "-C", parent]);
  const data = join(parent, "data");
  for (const path of modes(data).keys()) {
    const file = join(data, path);
    chmodSync(file, lstatSync(file).isDirectory() ? 0o755 : 0o644);
  }
  const before = [...modes(data).keys()];
  const server = await ServerProcess.start(data);
  await server.stop();
  const after = modes(data);
  assert.equal(after.get(""), "750");
  for (const [path, mode] of after) assert.match(mode, /0$/, `${path} has mode ${mode}`);
  assert.ok(before.some((path) => after.get(path) === "640"));
});

test("commands and servers run by another account report the directory's owner", async (t) => {
  if (process.getuid?.() !== 0) return t.skip("needs the right to run as another account");
  const parent = directoryFor(t);
  chmodSync(parent, 0o755);
  const data = join(parent, "data");
  await (await ServerProcess.start(data)).stop();
  const program = join(projectRoot, "dist/src/cli/main.js");
  const run = (args: readonly string[]) => {
    return spawnSync(process.execPath, [program, ...args], { uid: 65_534, gid: 65_534, input: "" });
  };
  const denied = /Permission denied: \S*data\S* belongs to user 0, .* as user 65534: .*chown -R\n$/;
  for (const command of ["inspect", "repair", "reset-password", "backup"]) {
    const copy = command === "backup" ? [join(parent, "copy")] : [];
    const { status, stderr } = run([command, data, ...copy]);
    assert.deepEqual([status, denied.test(String(stderr))], [2, true], String(stderr));
  }
  // Imitate one start as root, after which root owns the contents but not the directory.
  chownSync(data, 65_534, 65_534);
  const off = ["--grpc-addr", "off", "--http-addr", "off", "--resp-addr", ":0"];
  const { status, stderr } = run(["serve", "--data-dir", data, ...off]);
  assert.deepEqual([status, denied.test(String(stderr))], [2, true], String(stderr));
});
