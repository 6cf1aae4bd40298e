import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { Worker } from "node:worker_threads";
import { isListening, listenOnLockSocket } from "./lock-socket.ts";

async function directoryFor(context: TestContext): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), "cronosdb-socket-"));
  context.after(() => rm(directory, { recursive: true }));
  return directory;
}

test("isListening() is true until the listener closes, whatever the path's length", async (t) => {
  const directory = await directoryFor(t);
  const long = join(directory, "d".repeat(120));
  const isLinux = process.platform === "linux";
  for (const each of isLinux ? [directory, long] : [directory]) {
    await mkdir(each, { recursive: true });
    const close = await listenOnLockSocket(each, "s");
    assert.equal(await isListening(each, "s"), true);
    assert.ok((await readdir(each)).includes("s"));
    await close();
    assert.equal(await isListening(each, "s"), false);
    assert.ok(!(await readdir(each)).includes("s"));
  }
});

test("isListening() is false for a path that is not a socket", async (t) => {
  const directory = await directoryFor(t);
  await writeFile(join(directory, "s"), "");
  assert.equal(await isListening(directory, "s"), false);
});

test("isListening() is true while the listener is busy, not once its thread ended", async (t) => {
  const directory = await directoryFor(t);
  const source = `
    const { workerData, parentPort } = require("node:worker_threads");
    import(workerData.module).then(async ({ listenOnLockSocket }) => {
      await listenOnLockSocket(workerData.directory, "s");
      parentPort.postMessage("listens");
      for (;;);
    });
  `;
  const module = new URL("./lock-socket.js", import.meta.url).href;
  const worker = new Worker(source, { eval: true, workerData: { module, directory } });
  await new Promise((resolve) => worker.once("message", resolve));
  assert.equal(await isListening(directory, "s"), true);
  await worker.terminate();
  assert.equal(await isListening(directory, "s"), false);
});

test("listenOnLockSocket() rejects if the socket cannot be created", async (t) => {
  const directory = await directoryFor(t);
  await assert.rejects(listenOnLockSocket(join(directory, "none"), "s"));
});
