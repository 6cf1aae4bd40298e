import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { runCommand } from "../../../test/support/server-process.ts";

test("cronosdb bench shards prints each measurement and removes its temporary data", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "cronosdb-compare-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const short = ["--duration", "100ms", "--warm-up", "50ms", "--move-size", "1MB"];
  const flags = ["--processes", "1,2", "--data-dir", folder, ...short];
  const { code, stdout, stderr } = await runCommand(["bench", "shards", ...flags]);
  assert.equal(code, 0, stderr);
  const [throughput = "", ofPair = ""] = stdout.trim().split("\n\n");
  const [titles, ...lines] = throughput.split("\n");
  assert.match(titles ?? "", /^PROCESSES +1 +2$/);
  assert.equal(lines.length, 5);
  for (const line of lines)
    assert.match(line, /\/s.* [\d,.]*[1-9][\d,.]* +[\d,.]+ \(\d+\.\d+ ×\)$/);
  for (const row of [
    /a SET at depth 16 +[\d.]+ µs direct, [\d.]+ µs forwarded \([\d.]+ ×\)/,
    /a GET at depth 16 +[\d.]+ µs direct/,
    /moving a shard of 1 MB +[\d.]+ s/,
    /requests meanwhile +0 of [1-9][\d,]* failed/,
    /p99 [\d.]+ ms/,
  ]) {
    assert.match(ofPair, row);
  }
  assert.deepEqual(readdirSync(folder), []);
});

test("cronosdb bench shards reports invalid flags", async () => {
  const wrong = await runCommand(["bench", "shards", "--processes", "1,many"]);
  assert.match(wrong.stderr, /Use numbers from 1 to 64/);
  const missing = await runCommand(["bench", "shards", "--data-dir", "/no/such/folder"]);
  assert.match(missing.stderr, /^cronosdb: .*\/no\/such\/folder/);
  const foreign = await runCommand(["bench", "shards", "--address", "127.0.0.1:1"]);
  assert.match(foreign.stderr, /--address is not a flag of bench shards/);
});
