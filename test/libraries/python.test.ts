/** Runs the tests in clients/python/tests, with a current redis-py and with the system's. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, test } from "node:test";
import type { TestContext } from "node:test";
import {
  pythonEnvironment,
  pythonTestFolder,
  requireCurrentPython,
} from "../support/python-client.ts";
import { requirePython } from "../support/real-server.ts";
import { ServerProcess, waitForExit } from "../support/server-process.ts";

const interpreters = {
  "a current redis-py": requireCurrentPython,
  "the system's redis-py": (t: TestContext) => requirePython(t, "redis"),
};

describe("the Python package", { concurrency: true }, () => {
  for (const [name, find] of Object.entries(interpreters)) {
    test(`passes its tests with ${name}`, async (t) => {
      const python = find(t);
      if (python === undefined) return;
      const folder = mkdtempSync(join(tmpdir(), "cronosdb-python-"));
      const server = await ServerProcess.start(folder);
      t.after(async () => {
        await server.stop();
        rmSync(folder, { recursive: true });
      });
      const env = {
        ...pythonEnvironment(),
        TEST_SEED: process.env["TEST_SEED"] ?? "1",
        TEST_RESP_PORT: String(server.respPort),
        TEST_HTTP_URL: server.url(""),
      };
      const args = ["-m", "unittest", "discover", "--start-directory", pythonTestFolder];
      const child = spawn(python, args, {
        env,
        stdio: ["ignore", "pipe", "pipe"],
        timeout: 600_000,
      });
      const { code, stdout, stderr } = await waitForExit(child);
      assert.equal(code, 0, stdout + stderr);
      assert.match(stderr, /^Ran [1-9]\d+ tests/m);
    });
  }
});
