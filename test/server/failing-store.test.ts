/**
 * Fails the write of the meta page that ends an LMDB commit, after which LMDB completes no writes.
 * The server must still serve reads, report that it is not ready, stop on request, and recover with
 * the disk.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createClient } from "redis";
import { projectRoot } from "../../tools/source-tree.ts";
import { ServerProcess } from "../support/server-process.ts";
import { untilEqual } from "../support/until.ts";

const value = "x".repeat(10_000);

test("a server whose store fails is not ready, and recovers when the store works again", async (t) => {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-failing-"));
  const running: ServerProcess[] = [];
  t.after(async () => {
    for (const server of running) await server.stop("SIGKILL");
    await rm(directory, { recursive: true });
  });
  const library = join(directory, "fail.so");
  const source = join(projectRoot, "test/support/fail-meta-page.c");
  const compiled = spawnSync("cc", ["-shared", "-fPIC", "-o", library, source, "-ldl"]);
  if (compiled.status !== 0) return t.skip("needs a C compiler, and Linux");

  const failure = join(directory, "fail");
  const launcher = ["env", `LD_PRELOAD=${library}`, `FAIL_WHILE=${failure}`];
  const start = async () => {
    const flags = ["--memtable-size", "256KB"];
    const server = await ServerProcess.start(join(directory, "data"), flags, { launcher });
    running.push(server);
    const client = createClient({ url: `redis://${server.ready.resp ?? ""}` });
    client.on("error", () => {});
    return { server, client: await client.connect() };
  };
  let { server, client } = await start();
  let keys = 0;
  const state = async () => {
    const answer = String(await client.set(`${keys}`, value).catch(String));
    if (answer === "OK") keys++;
    else assert.match(answer, /MISCONF .*Cannot write to .*base\.mdb/);
    const { status } = await fetch(server.url("/health/ready"));
    return { isReady: status === 200, writes: answer === "OK" };
  };
  const [well, failed] = [true, false].map((isWell) => ({ isReady: isWell, writes: isWell }));
  await untilEqual(state, well);
  await writeFile(failure, "");
  await untilEqual(state, failed);
  assert.equal(await client.get("0"), value);
  await rm(failure);
  await untilEqual(state, well);
  await writeFile(failure, "");
  await untilEqual(state, failed);
  client.destroy();
  assert.equal((await server.stop()).code, 0);

  await rm(failure);
  ({ server, client } = await start());
  assert.equal(await client.dbSize(), keys);
  client.destroy();
  assert.equal((await server.stop()).code, 0);
});
