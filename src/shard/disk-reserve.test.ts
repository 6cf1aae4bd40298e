import assert from "node:assert/strict";
import { test } from "node:test";
import {
  KiB,
  TestDisk,
  isDiskFullError,
  putSizedRow,
  advanceAndSettle,
} from "../../test/support/full-disk.ts";
import { hasCode } from "../../test/support/test-shard.ts";
import type { TestShard } from "../../test/support/test-shard.ts";
import { CronosError } from "../base/errors.ts";

/** Puts rows until a write is rejected, and returns the number of rows written. */
async function fill(parts: TestShard, prefix: string): Promise<number> {
  for (let count = 0; ; count++) {
    try {
      await putSizedRow(parts, `${prefix}${count}`);
    } catch (error) {
      assert.ok(isDiskFullError(error), String(error));
      return count;
    }
  }
}

test("DiskReserve rejects writes before the disk is full, and accepts them after deletions", async () => {
  const disk = new TestDisk();
  const parts = await disk.open();
  const { shard } = parts;
  for (let round = 0; round < 3; round++) {
    const count = await fill(parts, "a");
    assert.ok(count > 180, `${count} rows of 4 KiB in 1 MiB`);
    assert.ok((await disk.freeBytes()) > 64 * KiB);
    await advanceAndSettle(parts, 5000);
    await assert.rejects(putSizedRow(parts, "small", 1), isDiskFullError);
    assert.match(shard.cause?.message ?? "", /^Disk is full: the remaining \d+ KB .* delete data/);
    await shard.execute((tx) => tx.deleteRange("a", "b"));
    await advanceAndSettle(parts);
    assert.equal(shard.cause, undefined);
    assert.ok((await disk.freeBytes()) > 900 * KiB, "what was deleted is given back soon");
  }
  const round = ["DISK_FULL", undefined];
  assert.deepEqual(disk.states, [...round, ...round, ...round]);
  assert.equal(disk.refused, 6);
});

test("DiskReserve: the rows that several shards have in memory fit their common disk", async () => {
  const disks = Array.from({ length: 6 }, () => new TestDisk());
  const [totalBytes, reserveBytes] = [1024 * KiB, 128 * KiB];
  const measure = async () => {
    const free = await Promise.all(disks.map((disk) => disk.freeBytes()));
    return {
      freeBytes: free.reduce((sum, each) => sum + each - totalBytes, totalBytes),
      totalBytes,
    };
  };
  const disk = { reserveBytes, measure, shardCount: disks.length };
  const all = await Promise.all(
    disks.map((each) => each.open({ disk, memtableBytesMax: totalBytes })),
  );
  const writing = new Set(all);
  let count = 0;
  while (writing.size > 0) {
    for (const parts of writing) {
      await putSizedRow(parts, `a${count++}`).catch(() => writing.delete(parts));
      // A flush writes the rows before it can trim the log.
      const stored = disks.reduce((sum, { storage }) => sum + storage.bytes, 0);
      const inMemory = (count - (all.length - writing.size)) * 4 * KiB - stored;
      const { freeBytes } = await measure();
      assert.ok(freeBytes - inMemory > reserveBytes / 2, `${freeBytes} bytes free for ${inMemory}`);
    }
  }
  assert.ok(count > 180, `${count} rows of 4 KiB in 1 MiB`);
});

test("DiskReserve keeps enough space to delete the rows one by one", async () => {
  const disk = new TestDisk();
  const parts = await disk.open();
  const count = await fill(parts, "a");
  for (let n = 0; n < count; n++) await parts.shard.execute((tx) => tx.delete(`a${n}`));
  await advanceAndSettle(parts);
  assert.equal(disk.storage.rows.size, 0);
  assert.equal(parts.shard.cause, undefined);
});

test("DiskReserve: useReserve() allows a write that will free space later", async () => {
  const parts = await new TestDisk().open();
  await fill(parts, "a");
  await parts.shard.execute((tx) => {
    tx.put("done", Buffer.alloc(10));
    tx.useReserve(14);
  });
  assert.notEqual(parts.shard.cause, undefined);
});

test("DiskReserve notices when other programs use or free disk space", async () => {
  const disk = new TestDisk();
  const parts = await disk.open();
  await putSizedRow(parts, "a");
  disk.otherBytes = disk.totalBytes;
  await parts.clock.advance(1001);
  await putSizedRow(parts, "b");
  await advanceAndSettle(parts);
  await assert.rejects(putSizedRow(parts, "c"), isDiskFullError);
  disk.otherBytes = 0;
  await advanceAndSettle(parts);
  await putSizedRow(parts, "c");
});

test("DiskReserve reports how much to free when other programs have used up the reserve", async () => {
  const disk = new TestDisk();
  disk.totalBytes = 64 * KiB * KiB;
  const parts = await disk.open();
  await putSizedRow(parts, "a");
  disk.otherBytes = await disk.freeBytes();
  await parts.clock.advance(1001);
  await putSizedRow(parts, "b");
  await advanceAndSettle(parts);
  await assert.rejects(putSizedRow(parts, "c"), /free about 2 MB outside the database/);
  disk.otherBytes -= 2 * KiB * KiB;
  await advanceAndSettle(parts);
  await putSizedRow(parts, "c");
});

test("DiskReserve: an append that runs out of space marks the disk as full at once", async () => {
  const disk = new TestDisk();
  const parts = await disk.open();
  disk.log.failNext(new CronosError("DISK_FULL", "Disk is full: simulated"));
  await assert.rejects(putSizedRow(parts, "a"), isDiskFullError);
  await assert.rejects(putSizedRow(parts, "a"), isDiskFullError);
  await advanceAndSettle(parts);
  await putSizedRow(parts, "a");
  assert.deepEqual(disk.states, ["DISK_FULL", undefined]);
});

test("DiskReserve: a shard opens on a full disk, and a deletion frees space", async () => {
  const disk = new TestDisk();
  // A database without a reserve can leave rows in the log that do not fit into the base tree.
  const before = await disk.open({ disk: undefined, memtableBytesMax: 2048 * KiB });
  for (let n = 0; n < 240; n++) await putSizedRow(before, `a${n}`);
  await before.shard.close();
  disk.totalBytes -= (await disk.freeBytes()) - 20 * KiB;
  const parts = await disk.open({}, before.clock);
  assert.equal([...parts.shard.durable.range("", undefined)].length, 240);
  await assert.rejects(putSizedRow(parts, "b"), isDiskFullError);
  await advanceAndSettle(parts);
  await assert.rejects(putSizedRow(parts, "b"), isDiskFullError);
  await parts.shard.execute((tx) => tx.deleteRange("", undefined));
  await advanceAndSettle(parts);
  await putSizedRow(parts, "b");
});

/** Overwrites 20 rows of 4 KiB repeatedly, and returns the lowest free space that was seen. */
async function overwrite(disk: TestDisk, parts: TestShard): Promise<number> {
  let least = disk.totalBytes;
  for (let n = 0; n < 1000; n++) {
    if (n % 10 === 0) await parts.clock.advance(100);
    await parts.shard.execute((tx) => void tx.reserve(`a${n % 20}`, 4 * KiB).fill(n));
    least = Math.min(least, await disk.freeBytes());
  }
  return least;
}

test("DiskReserve aborts a long-running reader before its snapshot fills the disk", async () => {
  const disk = new TestDisk();
  const ended: string[] = [];
  const parts = await disk.open({ onSnapshotEnded: ({ message }) => ended.push(message) });
  const { shard } = parts;
  await overwrite(disk, parts);
  await putSizedRow(parts, "b");
  const changed = shard.begin();
  const same = shard.begin();
  const query = shard.snapshot();
  changed.get("a1");
  same.get("b");
  const least = await overwrite(disk, parts);
  assert.ok(least > 128 * KiB, `${least} bytes were left`);
  assert.deepEqual(disk.states, [], "writes were never refused");
  assert.throws(() => changed.get("b"), hasCode("CONFLICT"));
  assert.throws(() => query.get("b"), hasCode("OVERLOADED"));
  assert.equal(ended.length, 2);
  assert.match(ended[0] ?? "", /reuse of 1 MB of disk space, which is almost full; /);
  assert.equal(same.get("b")?.length, 4 * KiB);
  same.put("c", Buffer.from("1"));
  await same.commit();
});

test("DiskReserve does not abort readers when the disk is filled by data", async () => {
  const disk = new TestDisk();
  const parts = await disk.open();
  await fill(parts, "a");
  const transaction = parts.shard.begin();
  const query = parts.shard.snapshot();
  transaction.get("a1");
  await parts.shard.execute((tx) => tx.deleteRange("a1", "a10"));
  await advanceAndSettle(parts);
  assert.ok(parts.storage.pinnedBytes > 0);
  assert.equal(transaction.get("a1")?.length, 4 * KiB);
  assert.equal(query.get("a1")?.length, 4 * KiB);
});

test("DiskReserve mentions a long-running reader when an append runs out of space", async () => {
  const disk = new TestDisk();
  disk.totalBytes *= 8;
  const parts = await disk.open();
  await putSizedRow(parts, "a", 2 ** 20);
  await parts.shard.flush();
  const transaction = parts.shard.begin();
  transaction.get("a");
  await putSizedRow(parts, "a", 2 ** 20);
  await parts.shard.flush();
  await parts.clock.advance(40_000);
  disk.log.failNext(new CronosError("DISK_FULL", "Disk is full: simulated"));
  await assert.rejects(putSizedRow(parts, "b"), isDiskFullError);
  const named = /a transaction or query open for 40 s prevents the reuse of 1 MB: end it, or del/;
  assert.match(parts.shard.cause?.message ?? "", named);
});
