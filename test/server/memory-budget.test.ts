/** --memory on a real server: its division among processes, and where its use is shown. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { ServerStatus } from "../../src/protocols/http/server-control.ts";
import { ServerProcess } from "../support/server-process.ts";

const MiB = 2 ** 20;

test("the shards share --memory, and the status, INFO and the metrics show its use", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "cronosdb-"));
  const server = await ServerProcess.start(directory, ["--memory", "816MB", "--processes", "2"]);
  t.after(async () => {
    await server.stop();
    rmSync(directory, { recursive: true });
  });
  const { memory } = (await (await fetch(server.url("/api/v1/server"))).json()) as ServerStatus;
  assert.equal(memory.budget?.bytes, 384 * MiB);
  assert.equal(memory.budget.isUnderPressure, false);
  const { memtables = 0, heap = 0 } = memory.budget.uses;
  assert.ok(memtables > 0 && heap > MiB && memory.budget.usedBytes > MiB);

  const metrics = await (await fetch(server.url("/metrics"))).text();
  assert.match(metrics, /^cronosdb_memory_budget_bytes 402653184$/m);
  assert.match(metrics, /^cronosdb_memory_used_bytes\{use="memtables"\} [1-9]/m);

  const info = await fetch(server.url("/api/v1/command"), {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ command: ["INFO", "memory"] }),
  });
  assert.match(await info.text(), /memory_budget:402653184.*memory_pressure:0.*mem_series_heads:/s);
});
