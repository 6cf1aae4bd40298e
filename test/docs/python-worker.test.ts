/**
 * Runs examples/worker.py against a server with a simulated clock. The clock only advances after
 * the worker has extended its lease, so the lease cannot expire on a slow machine.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { requirePython } from "../support/real-server.ts";
import { respDatabase } from "../support/resp-database.ts";
import { until, untilEqual } from "../support/until.ts";

const leaseMs = 150;

const program = `
import sys
from worker import work

def handle(job):
    print(job.id, job.attempt, job.payload.hex(), job.meta)
    if job.id == "long":
        sys.stdin.readline()
    elif job.id == "cancelled":
        job.lost.wait()
        print("lost")
    else:
        raise ValueError("no money")

work(sys.argv[1], "t", handle)
`;

async function started(t: TestContext, python: string) {
  const clock = new SimulatedClock();
  const database = await respDatabase(clock);
  const { events, encoded } = database.engine;
  await events.configureTopic("t", { partitions: 1, ackTimeoutMs: leaseMs, maxAttempts: 1 });
  const seen = { extensions: 0, output: "" };
  const extend = encoded.extendEncoded.bind(encoded);
  encoded.extendEncoded = (...args) => {
    seen.extensions++;
    return extend(...args);
  };
  const args = ["-B", "-u", "-c", program, `redis://127.0.0.1:${database.port}`];
  const child = spawn(python, args, { cwd: join(projectRoot, "examples") });
  child.stdout.on("data", (chunk: Buffer) => (seen.output += chunk.toString()));
  child.stderr.resume();
  t.after(async () => {
    child.kill("SIGKILL");
    await database.close();
  });
  const publish = async (id: string): Promise<void> => {
    const payload = Buffer.from([0xff, 0]);
    await events.publish({ topic: "t", id, at: 1, payload, meta: { user: "ann" } });
    await until(() => seen.output.includes(`${id} 1 ff00 {'user': 'ann'}\n`));
  };
  return { clock, events, child, seen, publish };
}

test("the Python worker keeps a job for longer than its lease, and reports results", async (t) => {
  const python = requirePython(t, "redis");
  if (python === undefined) return;
  const { clock, events, child, seen, publish } = await started(t, python);

  await publish("failing");
  await untilEqual(() => events.eventState("t", "failing"), "dead");

  await publish("cancelled");
  await events.cancel({ topic: "t", ids: ["cancelled"] });
  await until(() => seen.output.endsWith("lost\n"));

  await publish("long");
  for (let passedMs = 0; passedMs < 4 * leaseMs; passedMs += 100) {
    const before = seen.extensions;
    await until(() => seen.extensions > before);
    await clock.advance(100);
  }
  assert.equal(await events.eventState("t", "long"), "running");
  // The signal lets the current job finish.
  child.kill("SIGTERM");
  child.stdin.write("\n");
  await until(() => child.exitCode === 0);
  assert.equal(await events.eventState("t", "long"), "acknowledged");
  const { items } = await events.listDeadLetters({ topic: "t" });
  assert.deepEqual(
    items.map(({ lastError }) => lastError),
    ["ValueError: no money"],
  );
});
