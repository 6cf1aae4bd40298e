import assert from "node:assert/strict";
import { test } from "node:test";
import {
  bytes,
  hasCode,
  openTestShard,
  formatRows,
  nextTick,
} from "../../test/support/test-shard.ts";
import type { TestShard } from "../../test/support/test-shard.ts";
import { until } from "../../test/support/until.ts";
import { CronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { decodeMutations } from "../log/mutation-codec.ts";
import type { LogRecordToAppend } from "../log/log.ts";
import { MemoryLog } from "../log/memory/memory-log.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import type { Transaction } from "./transaction.ts";

const MiB = 1024 * 1024;

/** Returns the keys that each record puts. */
async function records(log: MemoryLog): Promise<string[]> {
  const texts: string[] = [];
  for await (const { body } of log.read(logIndex(1))) {
    const keys: string[] = [];
    const ignore = () => {};
    decodeMutations(body, { put: (key) => keys.push(key), delete: ignore, deleteRange: ignore });
    texts.push(keys.join(""));
  }
  return texts;
}

function put({ shard }: TestShard, key: string, size = 1): void {
  shard.run((tx) => void tx.reserve(key, size));
}

/** A log whose appends the test settles itself, in any order. */
class ManualLog extends MemoryLog {
  readonly appends: { resolve: () => void; reject: (error: CronosError) => void }[] = [];
  readonly indexes: number[] = [];
  #head = 0;

  override append({ index }: LogRecordToAppend): Promise<void> {
    this.indexes.push(index);
    return new Promise((resolve, reject) => {
      this.appends.push({
        resolve: () => {
          this.#head = index;
          resolve();
        },
        reject,
      });
    });
  }

  override get head(): ReturnType<typeof logIndex> {
    return logIndex(this.#head);
  }
}

test("GroupCommit puts the operations of one tick into one record", async () => {
  const parts = await openTestShard();
  for (const key of ["a", "b", "c"]) put(parts, key);
  await parts.shard.tipDurable();
  put(parts, "d");
  await parts.shard.tipDurable();
  assert.deepEqual(await records(parts.log), ["abc", "d"]);
});

test("GroupCommit collects operations while a record is in flight", async () => {
  const parts = await openTestShard();
  parts.log.hold();
  for (const key of ["a", "b", "c", "d"]) {
    put(parts, key);
    await nextTick();
  }
  assert.equal(parts.shard.stats.inFlight, 1);
  parts.log.release();
  await parts.shard.tipDurable();
  assert.deepEqual(await records(parts.log), ["a", "bcd"]);
});

test("GroupCommit seals large batches up to inFlightMax, then applies backpressure", async () => {
  const parts = await openTestShard({ memtableBytesMax: 256 * MiB });
  const { shard, log } = parts;
  log.hold();
  for (const key of ["a", "b", "c", "d", "e", "f"]) {
    put(parts, key, MiB);
    await nextTick();
  }
  assert.equal(shard.stats.inFlight, log.inFlightMax);
  assert.equal(shard.backpressure(), undefined);
  put(parts, "g", 31 * MiB);
  const room = shard.backpressure();
  assert.ok(room);
  // Firing and acknowledgements do not wait, and must not be refused.
  put(parts, "h");
  const executed = shard.execute((tx) => tx.put("i", bytes("1")));
  log.release();
  await room;
  await executed;
  assert.deepEqual(await records(log), ["a", "b", "c", "d", "efg", "h", "i"]);
});

test("GroupCommit stops bulk writers first, then requests, then due work", async () => {
  const parts = await openTestShard({ memtableBytesMax: 256 * MiB });
  const { shard, log } = parts;
  log.hold();
  const stopped = (["a", "b", "c", "d", "e", "f", "g", "h"] as const).map((key) => {
    put(parts, key, 8 * MiB);
    return (["bulk", "request", "due"] as const).filter((kind) => shard.backpressure(kind)).length;
  });
  assert.deepEqual(stopped, [1, 2, 2, 2, 2, 2, 2, 3]);
  log.release();
  await shard.execute(() => {}, "bulk");
});

test("bulk writers leave less in the log while events are being delivered", async () => {
  const parts = await openTestShard({ memtableBytesMax: 256 * MiB });
  const { shard, log, clock } = parts;
  const stoppedAfter = async (byteLength: number) => {
    log.hold();
    put(parts, "a", byteLength);
    const stopped = (["bulk", "request"] as const).filter((kind) => shard.backpressure(kind));
    log.release();
    await shard.execute(() => {}, "bulk");
    await nextTick();
    return stopped;
  };
  assert.deepEqual(await stoppedAfter(MiB), []);
  schedulerOf(clock).noteDelivery();
  assert.deepEqual([await stoppedAfter(MiB / 4), await stoppedAfter(MiB)], [[], ["bulk"]]);
  await clock.advance(10_000);
  assert.deepEqual(await stoppedAfter(MiB), []);
});

test("a bulk writer does not wait for requests that keep the log above its limit", async () => {
  const parts = await openTestShard({ memtableBytesMax: 256 * MiB });
  let refills = 0;
  const refill = (): void => {
    parts.shard.run((tx) => {
      tx.put("key", Buffer.alloc(9 * MiB));
      if (++refills < 6) tx.onDurable(refill);
    });
  };
  refill();
  await parts.shard.roomForBulk();
  assert.ok(refills < 6, `It has waited for ${refills} writes`);
  await until(() => refills === 6);
});

test("bulk writers share commits while events are delivered and requests fill the log", async () => {
  const { shard, clock, log } = await openTestShard({ memtableBytesMax: 256 * MiB });
  schedulerOf(clock).noteDelivery();
  let [refills, written] = [0, 0];
  const refill = (): void => {
    log.hold();
    shard.run((tx) => {
      tx.put("key", Buffer.alloc(MiB));
      if (++refills < 30) tx.onDurable(refill);
    });
  };
  refill();
  const write = (tx: Transaction) => tx.put(`bulk${written++}`, Buffer.alloc(MiB / 16));
  const all = Promise.all(Array.from({ length: 24 }, () => shard.execute(write, "bulk")));
  const totals = new Set<number>();
  for (let syncs = 0; syncs < 40; syncs++) {
    totals.add(written);
    log.release();
    await nextTick();
  }
  await all;
  assert.deepEqual([...totals], [0, 8, 16, 24]);
});

test("writers that have waited for the log continue in order, and do not overfill it", async () => {
  const { shard } = await openTestShard({ memtableBytesMax: 256 * MiB });
  const value = Buffer.alloc(MiB);
  const order: number[] = [];
  let [pending, pendingMax] = [0, 0];
  const writes = Array.from({ length: 80 }, async (_, number) => {
    // Every other call asks in two layers, and keeps its place.
    const room = number % 2 === 0 ? shard.backpressure() : undefined;
    if (room !== undefined) await room;
    await shard.execute((tx) => {
      tx.put("key", value);
      order.push(number);
      pendingMax = Math.max(pendingMax, ++pending);
      tx.onDurable(() => pending--);
    });
  });
  await Promise.all(writes);
  assert.deepEqual([order, pendingMax], [[...writes.keys()], 16]);
});

test("GroupCommit without grouping writes one record per operation, a few at a time", async () => {
  const parts = await openTestShard({ groupCommit: false });
  const keys = Array.from({ length: 20 }, (_, number) => String.fromCharCode(97 + number));
  for (const key of keys) put(parts, key);
  assert.equal(parts.shard.stats.inFlight, 20);
  await parts.shard.tipDurable();
  assert.deepEqual(await records(parts.log), keys);
});

test("GroupCommit without grouping slows callers down, then refuses", async () => {
  const parts = await openTestShard({ groupCommit: false });
  const { shard, log } = parts;
  log.hold();
  let executed = 0;
  const all = Array.from({ length: 1500 }, async (_, number) => {
    await shard.execute((tx) => tx.put(`${number}`, bytes("1")));
    executed++;
  });
  await nextTick();
  assert.equal(shard.stats.inFlight, 1024);
  const attempt = () => {
    for (let number = 0; number < 4000; number++) put(parts, `x${number}`);
  };
  assert.throws(attempt, hasCode("OVERLOADED"));
  assert.equal(shard.stats.inFlight, 4096);
  log.release();
  await Promise.all(all);
  assert.equal(executed, 1500);
  assert.equal(shard.durableIndex, 1500 + 4096 - 1024);
});

test("GroupCommit: the durable view includes records once they are durable, in order", async () => {
  const log = new ManualLog();
  const parts = await openTestShard({ log, groupCommit: false });
  const { shard } = parts;
  const settled: string[] = [];
  for (const key of ["a", "b", "c", "d", "e", "f"]) {
    put(parts, key, 0);
    void shard.tipDurable().then(() => settled.push(key));
  }
  assert.deepEqual(log.indexes, [1, 2, 3, 4], "inFlightMax at a time");
  log.appends[1]?.resolve();
  await nextTick();
  assert.equal(formatRows(shard.durable), "");
  assert.equal(formatRows(shard.tip), "a= b= c= d= e= f=");
  log.appends[0]?.resolve();
  await nextTick();
  assert.equal(formatRows(shard.durable), "a= b=");
  assert.deepEqual(settled, ["a", "b"]);
  assert.deepEqual(log.indexes, [1, 2, 3, 4, 5, 6]);
  for (const { resolve } of log.appends) resolve();
  await nextTick();
  assert.equal(formatRows(shard.durable), "a= b= c= d= e= f=");
  assert.deepEqual(settled, ["a", "b", "c", "d", "e", "f"]);
});

test("GroupCommit: a later append that is rejected first waits for the earlier one", async () => {
  const log = new ManualLog();
  const parts = await openTestShard({ log, groupCommit: false });
  const { shard } = parts;
  const outcomes: string[] = [];
  for (const key of ["a", "b", "c", "d", "e"]) {
    put(parts, key, 0);
    shard.tipDurable().then(
      () => outcomes.push(`${key} durable`),
      (error: Error) => outcomes.push(`${key} ${error.message}`),
    );
  }
  log.appends[2]?.reject(new CronosError("IO", "third"));
  log.appends[1]?.reject(new CronosError("IO", "second"));
  await nextTick();
  assert.deepEqual(outcomes, []);
  assert.equal(shard.cause, undefined);
  log.appends[0]?.resolve();
  await nextTick();
  assert.deepEqual(outcomes, ["a durable", "b second", "c second", "d second", "e second"]);
  assert.equal(formatRows(shard.tip), "a=");
  log.appends[3]?.reject(new CronosError("IO", "fourth"));
  await parts.clock.advance(250);
  assert.equal(shard.cause, undefined, "it is open again");
  put(parts, "z", 0);
  assert.equal(log.indexes.at(-1), 2, "indexes of lost records are used again");
  log.appends[4]?.resolve();
  await shard.tipDurable();
  assert.equal(formatRows(shard.durable), "a= z=");
});

test("GroupCommit reports the duration and the number of operations of each commit", async () => {
  const commits: string[] = [];
  const parts = await openTestShard({
    onCommit: (durationMs, operations) => commits.push(`${durationMs} ms, ${operations}`),
  });
  parts.log.hold();
  for (const key of ["a", "b"]) put(parts, key);
  await parts.clock.advance(7);
  parts.log.release();
  await parts.shard.tipDurable();
  assert.deepEqual(commits, ["7 ms, 2"]);
});

test("lastIndex and written reflect all operations that wrote, durable or not", async () => {
  const opened = await openTestShard();
  const { shard } = opened;
  const told = (): readonly number[] => [shard.lastIndex, shard.written];
  assert.deepEqual(told(), [0, 0]);
  put(opened, "a");
  put(opened, "b");
  assert.deepEqual(told(), [1, 2]);
  await shard.tipDurable();
  shard.run(() => "nothing");
  assert.deepEqual(told(), [1, 2]);
  put(opened, "c");
  assert.deepEqual(told(), [2, 3]);
});
