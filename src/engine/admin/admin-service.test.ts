import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { MemoryLog } from "../../log/memory/memory-log.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { sleep } from "../../ports/sleep.ts";
import { openMemoryTree } from "../../store/memory/memory-tree.ts";
import { runCompaction } from "../common/compaction.ts";
import { open } from "../open/open.ts";
import { AdminService } from "./admin-service.ts";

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

test("AdminService.compact fails while the log cannot be trimmed, and can be repeated", async (t) => {
  const database = await open(":memory:", { warn: () => {} });
  t.after(() => database.close());
  const { admin, keys } = database;
  const trim = t.mock.method(MemoryLog.prototype, "trim", async () => {
    throw new CronosError("UNAVAILABLE", "No response");
  });
  await keys.set("k", "1");
  const id = admin.databaseId?.();
  // The second call has no new rows to flush.
  for (let call = 0; call < 2; call++)
    await assert.rejects(admin.compact(), { code: "UNAVAILABLE", message: /No response/ });
  await keys.set("k", "2");
  await database.shardParts.shard.flush();
  trim.mock.restore();
  const append = t.mock.method(MemoryLog.prototype, "append");
  await admin.compact();
  assert.equal(append.mock.callCount(), 0, "A full log would refuse a record");
  assert.equal((await admin.logStatus()).firstIndex, 0);
  assert.equal(admin.databaseId?.(), id);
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

const MiB = 2 ** 20;

/** Compacts shards on one disk with 1 MiB free. Each has free pages, and needs room for its copy. */
async function compactOnOneDisk(t: TestContext, files: { freeable: number; needed: number }[]) {
  const database = await open(":memory:");
  t.after(() => database.close());
  const clock = new SimulatedClock();
  let free = 1;
  const admins: AdminService[] = files.map(({ freeable, needed }, own) => {
    const base = openMemoryTree();
    const empty = base.stats();
    base.stats = () => ({ ...empty, bytesOnDisk: freeable * MiB, bytesReusable: freeable * MiB });
    const compact = async (): Promise<void> => {
      if (free < needed) throw new CronosError("DISK_FULL", `No room for shard ${own}`);
      await sleep(clock, 5000);
      free += freeable;
      freeable = 0;
    };
    const others = () => admins.filter((_, shard) => shard !== own);
    return new AdminService({
      log: new MemoryLog(),
      shard: database.shardParts.shard,
      base: Object.assign(base, { compact }),
      clock,
      otherCompactions: (request) => Promise.all(others().map((it) => it.ownCompaction(request))),
      flushOthers: () => undefined,
      settings: { nodeId: "me", tickMs: 2, wheelSize: 64 },
      flush: async () => {},
      freeBytes: async () => free * MiB,
    });
  });
  const result = runCompaction(must(admins[0]).compaction).catch((error: Error) => error.message);
  for (let step = 0; step < 200; step++) await clock.advance(100);
  return result;
}

test("a shard without room for its copy is compacted after those that free more", async (t) => {
  const files = [
    { freeable: 0, needed: 45 },
    { freeable: 40, needed: 1 },
    { freeable: 10, needed: 30 },
  ];
  assert.deepEqual(await compactOnOneDisk(t, files), { bytesBefore: 50 * MiB, bytesAfter: 0 });
});

test("a compaction that fails on some shards reports what the others have freed", async (t) => {
  const tooLarge = { freeable: 5, needed: 100 };
  assert.equal(
    await compactOnOneDisk(t, [tooLarge, { freeable: 40, needed: 1 }, tooLarge]),
    "No room for shard 0. Compacted 1 of 3 shards, which freed 40 MB",
  );
});
