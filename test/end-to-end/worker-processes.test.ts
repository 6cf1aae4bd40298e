/** Tests remote workers in dedicated processes, as they run in production. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { pathToFileURL } from "node:url";
import type { EngineStats } from "../../src/engine/common/metrics.ts";
import { connect } from "../../src/index.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { ServerProcess } from "../support/server-process.ts";
import { TcpRelay } from "../support/tcp-relay.ts";
import { until, untilEqual } from "../support/until.ts";

const library = pathToFileURL(join(projectRoot, "dist/lib/index.js")).href;

/** Starts a worker that blocks its process for `ms` with each event; it prints their ids. */
function startWorker(t: TestContext, address: string, ms: number) {
  const script = `
    import { connect } from "${library}";
    const db = await connect("${address}");
    db.events.work({ topic: "t" }, ({ id }) => {
      console.log(id);
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${ms});
    });
    process.once("SIGTERM", () => db.close());`;
  const flags = ["--input-type=module", "--eval", script];
  const child = spawn(process.execPath, flags, { stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => child.kill("SIGKILL"));
  return { child, lines: createInterface(child.stdout) };
}

async function start(t: TestContext): Promise<ServerProcess> {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-workers-"));
  const server = await ServerProcess.start(folder);
  t.after(async () => {
    await server.stop("SIGKILL");
    rmSync(folder, { recursive: true, force: true });
  });
  return server;
}

async function publish(server: ServerProcess, count: number): Promise<void> {
  const db = await connect(server.ready.grpc ?? "");
  const due = { topic: "t", at: Date.now(), payload: "p" };
  await db.events.publishBatch(Array.from({ length: count }, (_, n) => ({ ...due, id: `${n}` })));
  await db.close();
}

test("each event is handled once by handlers that block the event loop", async (t) => {
  const server = await start(t);
  const address = server.ready.grpc ?? "";
  const count = 20;
  await publish(server, count);
  const handled: string[] = [];
  const workers = [1, 2].map(() => startWorker(t, address, 250));
  for (const { lines } of workers) lines.on("line", (id) => handled.push(id));
  await until(() => handled.length >= count);
  // When all events are acknowledged and the workers have ended, none can be handled again.
  await untilEqual(async () => {
    const stats = (await (await fetch(server.url("/api/v1/stats"))).json()) as EngineStats;
    return stats.eventsReady + stats.eventsInFlight;
  }, 0);
  await Promise.all(workers.map(({ child }) => child.kill() && once(child, "close")));
  assert.equal(handled.length, count);
  assert.equal(new Set(handled).size, count);
});

test("an otherwise idle worker process stays alive while it waits for its server", async (t) => {
  const server = await start(t);
  const relay = await TcpRelay.to(t, server.ready.grpc ?? "");
  const lines = startWorker(t, relay.address, 0).lines[Symbol.asyncIterator]();
  await publish(server, 1);
  assert.equal((await lines.next()).value, "0");
  const next = start(t);
  relay.moveTo(next.then(({ ready }) => ready.grpc ?? ""));
  await server.stop("SIGKILL");
  await publish(await next, 2);
  const handled = [(await lines.next()).value, (await lines.next()).value];
  assert.deepEqual(handled.toSorted(), ["0", "1"]);
});
