import assert from "node:assert/strict";
import { test } from "node:test";
import { soakLarge } from "./soak-large.ts";
import { runMixedLoad } from "./soak-memory.ts";

test("a server with --memory 256MB stays below that under a load that needs 400 MB by default", async () => {
  const { peakMb } = await runMixedLoad(["--memory", "256MB"], 1);
  assert.ok(peakMb > 50 && peakMb < 256, `${peakMb} MB`);
});

test("soakLarge() measures a load and a restart", async () => {
  const { count, peakMb = 0, readyMs = 0, lateP99Ms = -1 } = await soakLarge({ scale: 0.0002 });
  assert.equal(count, 2_000);
  assert.ok(peakMb > 0 && readyMs > 0 && lateP99Ms >= 0);
});
