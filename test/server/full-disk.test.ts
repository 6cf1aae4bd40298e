/**
 * Fills a server's small disk with client writes. The server must refuse writes in time, report
 * that state everywhere, and free space on deletes, even after a restart. Reads must use no space.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { createClient } from "redis";
import { scenarioPause } from "../support/scenario-pause.ts";
import { runCommand, ServerProcess } from "../support/server-process.ts";
import { untilEqual } from "../support/until.ts";

const value = "x".repeat(40_000);

const running: ServerProcess[] = [];

async function start(dataDir: string): Promise<ServerProcess> {
  const server = await ServerProcess.start(dataDir);
  running.push(server);
  return server;
}

/** Mounts a 32 MB directory. Skips the test and returns undefined if mounting is not allowed. */
async function smallDisk(t: TestContext): Promise<string | undefined> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-full-"));
  const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", "size=32m", "tmpfs", directory]);
  t.after(async () => {
    for (const server of running) await server.stop("SIGKILL");
    if (mounted.status === 0) spawnSync("umount", [directory]);
    await rm(directory, { recursive: true, force: true });
  });
  if (mounted.status === 0) return directory;
  t.skip("needs the right to mount a small file system");
  return undefined;
}

async function connect(server: ServerProcess) {
  const client = createClient({ url: `redis://${server.ready.resp ?? ""}` });
  // A server that is killed ends the connection.
  client.on("error", () => {});
  return client.connect();
}
type Client = Awaited<ReturnType<typeof connect>>;

/** Sets keys until a write is refused, and returns their number. */
async function fill(client: Client, prefix: string): Promise<number> {
  for (let count = 0; ; count++) {
    try {
      await client.set(`${prefix}${count}`, value);
    } catch (error) {
      assert.match(String(error), /MISCONF Disk is full: .* delete data/);
      return count;
    }
  }
}

async function writable(client: Client): Promise<void> {
  await untilEqual(() => client.set("probe", value).catch(String), "OK");
}

/** Returns the read-only state, and asserts that health, INFO and metrics agree on it. */
async function isReadOnly(server: ServerProcess, client: Client): Promise<boolean> {
  const ready = await fetch(server.url("/health/ready"));
  const metrics = await (await fetch(server.url("/metrics"))).text();
  const answers = [
    ready.status === 503,
    (await client.info("persistence")).includes("aof_last_write_status:err"),
    metrics.includes("\ncronosdb_read_only 1\n"),
  ];
  assert.equal(new Set(answers).size, 1, `health, INFO, metrics: ${answers.join()}`);
  return answers[0] === true;
}

test("a server with a full disk accepts deletes, and then accepts writes again", async (t) => {
  const disk = await smallDisk(t);
  if (disk === undefined) return;
  const dataDir = join(disk, "data");
  let server = await start(dataDir);
  let client = await connect(server);
  await client.sendCommand(["EVENT.PUBLISH", "t", "due", "IN", "0", "payload"]);
  const count = await fill(client, "a");
  assert.ok(count * value.length > 20_000_000, `${count} values fit`);
  const taken = await client.sendCommand(["EVENT.TAKE", "t", "GROUP", "new", "BLOCK", "0"]);
  assert.match(JSON.stringify(taken), /due/);
  // The server rechecks the disk periodically, and its state must not flap.
  for (let look = 0; look < 10; look++) {
    assert.equal(await isReadOnly(server, client), true);
    await scenarioPause(100);
  }
  const sha = await client.scriptLoad("return redis.call(unpack(ARGV))");
  const script = (...words: string[]) => client.evalSha(sha, { arguments: words });
  assert.equal(await script("GET", "a0"), value);
  await assert.rejects(script("SET", "more", value), /MISCONF/);
  assert.equal(await script("DEL", `a${count - 1}`), 1);
  for (let n = 0; n < count / 2; n++) assert.equal(await client.del(`a${n}`), 1);
  await writable(client);
  assert.equal(await isReadOnly(server, client), false);
  await fill(client, "b");
  const keys = await client.dbSize();
  client.destroy();
  await server.stop("SIGKILL");

  // Another program now uses up all the remaining space.
  await writeFile(join(disk, "others"), Buffer.alloc(32_000_000)).catch(() => {});
  assert.equal((await runCommand(["inspect", dataDir])).code, 0);
  server = await start(dataDir);
  client = await connect(server);
  assert.equal(await client.dbSize(), keys);
  assert.equal(await client.get("b0"), value);
  assert.equal(await isReadOnly(server, client), true);
  await rm(join(disk, "others"));
  await client.flushAll();
  await writable(client);
  assert.equal(await isReadOnly(server, client), false);
  assert.ok((await fill(client, "c")) > count / 2);
  client.destroy();
  const { code, stderr } = await server.stop();
  assert.equal(code, 0);
  for (const line of stderr.trimEnd().split("\n")) assert.match(line, /^\{"level":.*\}$/);
});

test("a leaked account can be locked out on a full disk", async (t) => {
  const disk = await smallDisk(t);
  if (disk === undefined) return;
  const dataDir = join(disk, "data");
  const server = await start(dataDir);
  const client = await connect(server);
  await client.sendCommand(["ACL", "SETUSER", "bob", "on", ">leaked", "+@all"]);
  await fill(client, "a");
  for (const rules of [["off"], ["resetpass", ">x"], ["on"], ["-@all"]]) {
    assert.equal(await client.sendCommand(["ACL", "SETUSER", "bob", ...rules]), "OK");
  }
  await fill(client, "b");
  client.destroy();
  await server.stop();
  for (let time = 0; time < 3; time++) {
    const { code, stderr } = await runCommand(["reset-password", dataDir, "--user", "bob"]);
    assert.equal(code, 0, stderr);
  }
});

test("a transaction that only reads does not fill the disk", async (t) => {
  const disk = await smallDisk(t);
  if (disk === undefined) return;
  const server = await start(join(disk, "data"));
  const reader = await connect(server);
  const writer = await connect(server);
  const overwrite = async (round: number): Promise<void> => {
    const text = String(round).padEnd(2000, "x");
    for (let at = 0; at < 2000; at += 100) {
      const keys = Array.from({ length: 100 }, (_, n) => `k${at + n}`);
      await writer.mSet(keys.flatMap((key) => [key, text]));
    }
  };
  await overwrite(0);
  await reader.sendCommand(["BEGIN"]);
  const first = await reader.get("k1");
  const readOn = async (): Promise<void> => {
    for (let round = 1; round < 40; round++) {
      await overwrite(round);
      assert.equal(await reader.get("k1"), first);
    }
  };
  await assert.rejects(readOn(), /NOT_COMMITTED Transaction is too old: .* almost full; run it/);
  assert.match(await (await fetch(server.url("/metrics"))).text(), /_snapshots_ended_total 1\n/);
  for (const client of [reader, writer]) client.destroy();
  assert.equal((await server.stop()).code, 0);
});
