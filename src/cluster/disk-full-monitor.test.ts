import assert from "node:assert/strict";
import { test } from "node:test";
import { openMemoryTree } from "../store/memory/memory-tree.ts";
import { DiskFullMonitor } from "./disk-full-monitor.ts";

test("DiskFullMonitor reports a full disk when only the reserve is left", async () => {
  const disk = { freeBytes: 90, totalBytes: 1_000 };
  const watch = new DiskFullMonitor(
    { reserveBytes: 100, measure: async () => disk },
    openMemoryTree(),
  );
  await watch.check();
  assert.equal(watch.isFull, true);
  disk.freeBytes = 200;
  await watch.check();
  assert.equal(watch.isFull, false);
});
