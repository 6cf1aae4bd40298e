import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { CronosError } from "../../base/errors.ts";
import { AuditLog, AUDIT_ENTRIES_MAX, AUDIT_REPEATS_MAX } from "./audit-log.ts";

const all = (log: AuditLog) => log.list(() => true, { limit: Infinity });
const entry = { operation: "paused the topic" };

test("the newest entries are kept, both in memory and in storage", async () => {
  const { shard, clock } = await openTestShard({ memtableBytesMax: 64 * 1024 * 1024 });
  const log = new AuditLog(shard, clock);
  assert.deepEqual(await all(log), []);
  const actor = { name: "ann", isAtConsole: true };
  await Promise.all(
    Array.from({ length: AUDIT_ENTRIES_MAX + 150 }, () => log.record(actor, entry)),
  );
  const kept = await all(log);
  assert.deepEqual(
    [kept[0]?.number, kept.length],
    [AUDIT_ENTRIES_MAX + 150, AUDIT_ENTRIES_MAX - 49],
  );
  assert.equal(JSON.stringify(await all(new AuditLog(shard, clock))), JSON.stringify(kept));
});

test("a program that repeats an operation does not evict the other entries", async () => {
  const { shard, clock } = await openTestShard();
  const log = new AuditLog(shard, clock);
  for (let count = 0; count < 2 * AUDIT_REPEATS_MAX; count++)
    await log.record({ name: "app" }, entry);
  await log.record({ name: "ann" }, entry);
  await log.record({ name: "app" }, { operation: "deleted the topic" });
  await clock.advance(60_000);
  await log.record({ name: "app" }, entry);
  assert.equal((await all(log)).length, AUDIT_REPEATS_MAX + 3);
});

test("an entry that cannot be written causes no error and is not listed", async () => {
  const { shard, clock, log: disk } = await openTestShard();
  const log = new AuditLog(shard, clock);
  assert.deepEqual(await all(log), []);
  disk.failNext(new CronosError("IO", "Broken"));
  await log.record({ name: "ann" }, entry);
  assert.deepEqual(await all(log), []);
});
