import assert from "node:assert/strict";
import { test } from "node:test";
import { requireServer } from "../test/support/real-server.ts";
import { benchContinuousBackup } from "./continuous-backup.ts";

test("benchContinuousBackup() measures both loads, and uploads the whole database", async (t) => {
  if (requireServer(t, "minio") === undefined) return;
  const lines = await benchContinuousBackup({
    only: ["throughput", "memory"],
    scale: 0.005,
    runs: 1,
  });
  assert.match(
    lines.join("\n"),
    /^orders .* rate \d.*\npipelined SET .* rate \d.*\na full backup of \d/,
  );
});
