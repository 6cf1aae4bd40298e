import assert from "node:assert/strict";
import { test } from "node:test";
import { CronosError } from "../../base/errors.ts";
import { open } from "../open/open.ts";

const event = { topic: "t", id: "a", at: 1, payload: "x" };

test("AdminService.logStatus reports the first and last records of the log", async () => {
  const database = await open(":memory:", { settings: { nodeId: "me", tickMs: 2, wheelSize: 64 } });
  const { admin, clock } = database;
  assert.deepEqual([admin.nodeId, admin.wheel], ["me", { tickMs: 2, slots: 64 }]);
  const empty = await admin.logStatus();
  assert.deepEqual([empty.firstIndex, empty.lastIndex, empty.oldestAt], [0, 0, 0]);
  const start = clock.now();
  await database.events.publish(event);
  await clock.advance(1000);
  await database.events.publish({ ...event, id: "b" });
  const status = await admin.logStatus();
  assert.equal(status.firstIndex, 1);
  assert.ok(status.lastIndex >= 2);
  assert.ok(status.oldestAt >= start && status.newestAt >= status.oldestAt + 1000);
  assert.ok(status.bytes > 0);
  await database.close();
});

test("AdminService.compact leaves no records for recovery to replay", async () => {
  const database = await open(":memory:");
  await database.events.publish(event);
  const before = await database.admin.logStatus();
  const result = await database.admin.compact();
  const after = await database.admin.logStatus();
  assert.equal(result.bytesFreed, before.bytes - after.bytes);
  assert.equal(after.lastIndex, before.lastIndex);
  assert.equal(after.firstIndex, 0);
  await database.close();
});

test("AdminService.flushForBackup keeps the log until the next flush, and never fails", async (t) => {
  const database = await open(":memory:");
  t.after(() => database.close());
  const { admin, keys } = database;
  const { shard } = database.shardParts;
  await keys.set("k", "1");
  await admin.flushForBackup();
  const { firstIndex, lastIndex } = await admin.logStatus();
  assert.equal(firstIndex, 1);
  await keys.set("k", "2");
  await admin.flushForBackup();
  assert.equal((await admin.logStatus()).firstIndex, lastIndex + 1);
  t.mock.method(shard, "flush", () => Promise.reject(new CronosError("DISK_FULL", "Full")), {
    times: 1,
  });
  await admin.flushForBackup();
});
