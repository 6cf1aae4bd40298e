/** Runs the two commands at the top of examples/worker.py. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { RealClock } from "../../src/ports/real-clock.ts";
import { projectRoot } from "../../tools/source-tree.ts";
import { pythonEnvironment } from "../support/python-client.ts";
import { requirePython } from "../support/real-server.ts";
import { respDatabase } from "../support/resp-database.ts";
import { waitForExit } from "../support/server-process.ts";

test("examples/worker.py handles a job, and stops at SIGINT", async (t) => {
  const python = requirePython(t, "redis");
  if (python === undefined) return;
  const database = await respDatabase(new RealClock());
  t.after(() => database.close());
  const env = { ...pythonEnvironment(), CRONOS_RESP_URL: `redis://127.0.0.1:${database.port}` };
  const start = (...args: string[]) => {
    const options = { cwd: join(projectRoot, "examples"), env, timeout: 120_000 };
    return spawn(python, args, { ...options, stdio: ["ignore", "pipe", "pipe"] });
  };
  const worker = start("worker.py");
  const exit = waitForExit(worker);
  const sent = await waitForExit(
    start("-c", "from worker import mail; print(mail.delay('ann').get())"),
  );
  worker.kill("SIGINT");
  assert.equal(sent.stdout, "Sent to ann in attempt 1\n", sent.stderr);
  assert.equal((await exit).code, 0);
});
