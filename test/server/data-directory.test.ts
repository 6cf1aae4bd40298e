/** Only one process can open a data directory, even across containers. A copy is independent. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Worker } from "node:worker_threads";
import { open } from "../../src/index.ts";
import { ServerProcess } from "../support/server-process.ts";

const event = { topic: "t", id: "a", at: 1, payload: "p" };

function directoryFor(t: TestContext): string {
  const parent = mkdtempSync(join(tmpdir(), "cronosdb-directory-"));
  t.after(() => rmSync(parent, { recursive: true }));
  return join(parent, "data");
}

/** Returns a launcher that runs a program as process 1, or undefined if the kernel forbids it. */
function containerLauncher(t: TestContext): readonly string[] | undefined {
  const flags = ["--pid", "--fork", "--mount-proc", "--kill-child"];
  const asRoot = ["unshare", ...flags];
  const asUser = ["unshare", "--user", "--map-root-user", ...flags];
  const found = [asRoot, asUser].find(([command = "", ...args]) => {
    return spawnSync(command, [...args, "true"]).status === 0;
  });
  if (found !== undefined) return found;
  const reason = "no process may have its own process ids here (unshare --pid)";
  if (process.env["CI"] === "true") throw new Error(reason);
  t.skip(reason);
  return undefined;
}

test("a second server on the same directory is refused, even in another container", async (t) => {
  const container = containerLauncher(t);
  if (container === undefined) return;
  const cases = [
    { first: container, second: [], holder: /process 1 of another container \(host name / },
    { first: [], second: container, holder: /held by process \d+ of another container/ },
    { first: container, second: container, holder: /another container .*Close it there, or/ },
  ];
  for (const { first, second, holder } of cases) {
    const directory = directoryFor(t);
    const running = await ServerProcess.start(directory, [], { launcher: first });
    await assert.rejects(ServerProcess.start(directory, [], { launcher: second }), (error) => {
      assert.match(String(error), holder);
      assert.ok(String(error).includes(directory));
      return true;
    });
    await running.stop("SIGKILL");
    // The lock of a killed server does not block the next server.
    await (await ServerProcess.start(directory, [], { launcher: second })).stop("SIGKILL");
  }
});

test("a copy of a directory opens, while the original runs and after it was killed", async (t) => {
  const directory = directoryFor(t);
  const database = await open(directory);
  await database.events.publish(event);
  await database.close();
  const server = await ServerProcess.start(directory);
  const copyAndOpen = async (flag: string, name: string): Promise<void> => {
    execFileSync("cp", [flag, directory, `${directory}-${name}`]);
    const copy = await open(`${directory}-${name}`);
    assert.equal((await copy.events.get("t", "a"))?.id, "a");
    await copy.close();
  };
  await copyAndOpen("-a", "of-running");
  await copyAndOpen("-r", "of-running-too");
  await server.stop("SIGKILL");
  await copyAndOpen("-a", "of-killed");
  const original = await open(directory);
  await copyAndOpen("-r", "of-own");
  await original.close();
});

test("a worker thread that ends without close() leaves the directory free", async (t) => {
  const directory = directoryFor(t);
  const source = `
    const { workerData, parentPort } = require("node:worker_threads");
    import(workerData.module).then(async ({ open }) => {
      const database = await open(workerData.directory);
      await database.events.publish(workerData.event);
      // An open database does not keep its thread from ending.
      parentPort.on("message", () => {});
      parentPort.postMessage("open");
    });
  `;
  const module = new URL("../../lib/index.js", import.meta.url).href;
  const worker = new Worker(source, { eval: true, workerData: { module, directory, event } });
  await new Promise((resolve) => worker.once("message", resolve));
  await assert.rejects(open(directory), { code: "LOCKED", message: /held by this process/ });
  await worker.terminate();
  const database = await open(directory);
  assert.equal((await database.events.get("t", "a"))?.id, "a");
  await database.close();
});
