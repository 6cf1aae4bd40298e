import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode, openTestShard, formatRows, nextTick } from "../../test/support/test-shard.ts";
import type { TestShard } from "../../test/support/test-shard.ts";
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { LayeredView } from "../store/layered-view.ts";

const KiB = 1024;

function put({ shard }: TestShard, key: string, size = 1): Promise<void> {
  shard.run((tx) => tx.reserve(key, size).fill("v"));
  return shard.tipDurable();
}

function fail(code: "DISK_FULL" | "IO"): () => void {
  return () => {
    throw new CronosError(code, "simulated");
  };
}

test("MemtableFlusher moves full memtables to the base tree and trims the log", async () => {
  let flushes = 0;
  const parts = await openTestShard({ memtableBytesMax: 64 * KiB, onFlush: () => flushes++ });
  const { shard, log, storage } = parts;
  for (let k = 0; k < 200; k++) await put(parts, `${k}`, KiB);
  await nextTick();
  assert.ok(flushes >= 3, `${flushes} flushes`);
  assert.ok(shard.stats.memtableBytes < 128 * KiB, `${shard.stats.memtableBytes} bytes in memory`);
  assert.ok(storage.rows.size > 100);
  assert.equal(log.first, storage.appliedIndex + 1);
  assert.equal([...shard.durable.range("", undefined)].length, 200);
});

test("MemtableFlusher also runs when a few rows have produced a long log", async () => {
  const parts = await openTestShard({ memtableBytesMax: 64 * KiB });
  for (let k = 0; k < 1000; k++) await put(parts, "same", KiB);
  await nextTick();
  const { bytes: logBytes } = await parts.log.stats();
  assert.ok(logBytes < 300 * KiB, `${logBytes} bytes are still in the log`);
});

test("Shard.flush() writes everything, empties the log, and frees the memory at once", async () => {
  const parts = await openTestShard();
  const { shard, log, storage } = parts;
  await put(parts, "a");
  void put(parts, "b", 100);
  await shard.flush();
  assert.equal(storage.rows.size, 2);
  assert.equal(storage.appliedIndex, 2);
  assert.equal(log.first, 3);
  assert.equal(shard.stats.memtableBytes, 0);
  const { durable } = shard;
  assert.ok(durable instanceof LayeredView);
  assert.equal(durable.top.entryCount, 0, "the idle shard holds nothing of what was flushed");
  assert.equal(formatRows(shard.durable), `a=v b=${"v".repeat(100)}`);
  await shard.flush();
  assert.equal(storage.appliedIndex, 2);
});

test("Shard.holdLog() retains the log for a later reader", async () => {
  const parts = await openTestShard();
  const { shard, log } = parts;
  for (const key of ["a", "b", "c"]) await put(parts, key);
  const release = shard.holdLog(() => logIndex(2));
  await shard.flush();
  assert.equal(log.first, 2);
  release();
  await put(parts, "d");
  await shard.flush();
  assert.equal(log.first, 5);
});

test("MemtableFlusher retains the configured amount of log, and no more", async () => {
  const parts = await openTestShard({ logKeptBytes: 64 * KiB });
  const { shard, log } = parts;
  for (let key = 0; key < 8; key++) await put(parts, `k${key}`, 4 * KiB);
  await shard.flush();
  assert.equal(log.first, 1);
  for (let key = 0; key < 24; key++) await put(parts, `k${key}`, 4 * KiB);
  await shard.flush();
  assert.ok(log.first > 14 && log.first < 20, `it begins with ${log.first} of ${log.head}`);
});

test("Shard.flush() while another flush runs covers the newest rows", async () => {
  const parts = await openTestShard({ memtableBytesMax: 4 * KiB });
  const { shard, storage } = parts;
  storage.faults = { beforeSlice: nextTick };
  for (let k = 0; k < 8; k++) void put(parts, `${k}`, 2 * KiB);
  await nextTick();
  await put(parts, "last");
  await shard.flush();
  assert.equal(storage.rows.size, 9);
});

test("Shard.flush() throws on failure, keeps the rows, and retries", async () => {
  const errors: string[] = [];
  const parts = await openTestShard({ onFlushError: ({ code }) => errors.push(code) });
  const { shard, storage, clock } = parts;
  await put(parts, "a");
  storage.faults = { beforeSlice: fail("DISK_FULL") };
  await assert.rejects(shard.flush(), hasCode("DISK_FULL"));
  assert.equal(formatRows(shard.durable), "a=v");
  await clock.advance(3000);
  assert.deepEqual(errors, ["DISK_FULL", "DISK_FULL", "DISK_FULL", "DISK_FULL"]);
  storage.faults = {};
  await clock.advance(1000);
  assert.equal(storage.rows.size, 1);
  assert.equal(shard.stats.memtableBytes, 0);
});

test("a failed trim of the log is not a failed flush", async (t) => {
  const errors: string[] = [];
  const parts = await openTestShard({
    onFlushError: ({ code }) => errors.push(`flush: ${code}`),
    onTrimError: ({ code }) => errors.push(`trim: ${code}`),
  });
  const { shard, log, storage, clock } = parts;
  const trim = t.mock.method(log, "trim", async () => {
    throw new CronosError("UNAVAILABLE", "simulated");
  });
  await put(parts, "a");
  await shard.flush();
  assert.deepEqual([errors, storage.rows.size, log.first], [["trim: UNAVAILABLE"], 1, 1]);
  trim.mock.restore();
  // The time for which flushes may fail has not begun, so a first failure blocks no writes.
  await clock.advance(10_000);
  await put(parts, "b");
  storage.faults = { beforeSlice: fail("IO") };
  await assert.rejects(shard.flush(), hasCode("IO"));
  assert.equal(shard.cause, undefined);
  storage.faults = {};
  await shard.flush();
  assert.equal(log.first, 3);
});

test("Shard rejects writes with the cause while the base tree keeps failing", async () => {
  const states: (string | undefined)[] = [];
  const onStateChange = (cause?: CronosError) => states.push(cause?.message);
  const parts = await openTestShard({ onStateChange });
  const { shard, storage, clock } = parts;
  await put(parts, "a");
  storage.faults = { beforeSlice: fail("IO") };
  await assert.rejects(shard.flush(), hasCode("IO"));
  await clock.advance(2000);
  await put(parts, "b");
  await clock.advance(1000);
  await assert.rejects(
    shard.execute((tx) => void tx.reserve("c", 1)),
    hasCode("READ_ONLY"),
  );
  assert.equal(shard.cause?.message, "simulated");
  assert.equal(formatRows(shard.durable), "a=v b=v");
  storage.faults = {};
  await clock.advance(1000);
  await put(parts, "c");
  assert.equal(shard.cause, undefined);
  assert.deepEqual(states, ["simulated", undefined]);
});

test("Shard refuses writes when memory is full, until the base tree works again", async () => {
  const parts = await openTestShard({ memtableBytesMax: 16 * KiB });
  const { shard, storage, clock } = parts;
  storage.faults = { beforeSlice: fail("IO") };
  const fill = async () => {
    for (let k = 0; k < 1000; k++) await shard.execute((tx) => void tx.reserve(`${k}`, KiB));
  };
  await assert.rejects(fill(), hasCode("OVERLOADED"));
  const { memtableBytes } = shard.stats;
  assert.ok(memtableBytes > 8 * 16 * KiB && memtableBytes < 10 * 16 * KiB, `${memtableBytes}`);
  storage.faults = {};
  await clock.advance(1000);
  await fill();
});

test("Shard.execute() waits when two memtables wait for the base tree", async () => {
  const parts = await openTestShard({ memtableBytesMax: 16 * KiB });
  const { shard, storage } = parts;
  let release: (() => void) | undefined;
  storage.faults = { beforeSlice: () => new Promise((resolve) => (release ??= resolve)) };
  let executed = 0;
  const all = (async () => {
    for (; executed < 100; executed++) {
      await shard.execute((tx) => void tx.reserve(`${executed}`, KiB));
    }
  })();
  for (let k = 0; k < 200; k++) await nextTick();
  assert.ok(executed > 20 && executed < 40, `${executed} ran`);
  storage.faults = {};
  release?.();
  await all;
});

test("Shard.close() stops a flush and its retries", async () => {
  const parts = await openTestShard();
  const { shard, storage, clock } = parts;
  let slices = 0;
  storage.faults = {
    beforeSlice: () => {
      slices++;
      throw new CronosError("IO", "simulated");
    },
  };
  await put(parts, "a");
  await assert.rejects(shard.flush());
  await shard.close();
  await clock.advance(10_000);
  assert.equal(slices, 1);
});

test("Shard: writers wait for one memtable to be flushed, not for all", async () => {
  const parts = await openTestShard({ memtableBytesMax: 100 });
  const { shard, storage } = parts;
  const slices: (() => void)[] = [];
  storage.faults = { beforeSlice: () => new Promise((resolve) => slices.push(resolve)) };
  await put(parts, "a", 200);
  await put(parts, "b", 200);
  const room = shard.backpressure("bulk") ?? assert.fail("two memtables are waiting");
  slices.shift()?.();
  await room;
  assert.equal(storage.appliedIndex, 1);
  storage.faults = {};
  slices.shift()?.();
  await shard.flush();
});

test("behind a slow flush, bulk writers stop first, then requests, and due work last", async () => {
  const parts = await openTestShard({ memtableBytesMax: 64 * KiB });
  const { shard, storage } = parts;
  let release = (): void => {};
  const held = new Promise<void>((resolve) => (release = resolve));
  storage.faults = { beforeSlice: () => held };
  const writers = ["bulk", "request", "due"] as const;
  const stopped = new Set<string>();
  for (let n = 0; !stopped.has(String(writers)); n++) {
    await shard.execute((tx) => void tx.reserve(`k${n}`, KiB), "due");
    stopped.add(String(writers.filter((writer) => shard.backpressure(writer))));
  }
  assert.deepEqual([...stopped], ["", "bulk", "bulk,request", "bulk,request,due"]);
  assert.ok(shard.stats.memtableBytes < 3 * 64 * KiB);
  release();
  await shard.flush();
  assert.equal(shard.roomForBulk(), undefined);
});

test("under memory pressure, a memtable is flushed early and writers wait for it", async () => {
  const pressure = { isHigh: false, isExhausted: false };
  const parts = await openTestShard({ memtableBytesMax: 64 * KiB, pressure });
  const { shard, storage } = parts;
  let release = (): void => {};
  const held = new Promise<void>((resolve) => (release = resolve));
  storage.faults = { beforeSlice: () => held };
  await put(parts, "a", 20 * KiB);
  assert.equal(shard.backpressure(), undefined);
  pressure.isHigh = true;
  await put(parts, "b");
  let isWritten = false;
  const writing = shard.execute((tx) => void tx.reserve("c", 1)).then(() => (isWritten = true));
  await nextTick();
  assert.equal(isWritten, false);
  release();
  await writing;
  assert.equal(storage.rows.size, 2);
  // The pressure lasts, but nothing is left to wait for.
  assert.equal(shard.backpressure(), undefined);
});

test("a memtable that the budget has made small does not make the shard refuse writes", async () => {
  const parts = await openTestShard({ memtableBytesMax: KiB, nominalMemtableBytes: 64 * KiB });
  await Promise.all([put(parts, "a", 100 * KiB), put(parts, "b", 100 * KiB)]);
});
