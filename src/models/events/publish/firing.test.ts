import assert from "node:assert/strict";
import { test } from "node:test";
import { CrashableDatabase } from "../../../../test/support/crashable-database.ts";
import { hasCode, openTestShard } from "../../../../test/support/test-shard.ts";
import { CronosError } from "../../../base/errors.ts";
import { Alarm } from "../timing/alarm.ts";
import { putDueSpan } from "../topics/due-index.ts";
import { DueEventScheduler } from "./firing.ts";
import { Partition } from "../topics/partition.ts";
import type { DueSpan, FiredSpan } from "../topics/due-span.ts";

async function newFiring() {
  const { shard, clock, log } = await openTestShard();
  const partition = new Partition(
    { id: 1, name: "t", ref: "t", settings: { dedupTtlMs: 1, retentionMs: 0 } },
    0,
  );
  const fired: FiredSpan[] = [];
  const firing = new DueEventScheduler({
    shard,
    clock,
    alarm: new Alarm(clock, { tickMs: 1, slots: 64 }),
    onFired: (_, spans) => fired.push(...spans),
  });
  partition.onWake = () => firing.fire(partition);
  const start = clock.now();
  return {
    log,
    shard,
    clock,
    partition,
    firing,
    start,
    /** Adds spans to the due index, with due times given in ms after the start. */
    put: async (spans: readonly DueSpan[]): Promise<void> => {
      await shard.execute((tx) => {
        for (const span of spans) putDueSpan(tx, partition, { ...span, due: start + span.due });
      });
      for (const { due } of spans) firing.expect(partition, start + due);
    },
    takeFired: (): string =>
      fired
        .splice(0)
        .map((span) => `${span.sequence}:${span.offset}+${span.count}`)
        .join(" "),
  };
}

test("spans fire when their time has come, in order of due time, not before", async () => {
  const { clock, partition, put, shard, start, takeFired } = await newFiring();
  const late = { due: 200, offset: 0, count: 2 };
  const early = { due: 100, offset: 2, count: 3 };
  await put([late, early]);
  await clock.advance(99);
  assert.equal(takeFired(), "");
  await clock.advance(1);
  assert.equal(takeFired(), "0:2+3");
  assert.equal(partition.nextDue, start + 200);
  await clock.advance(1000);
  assert.equal(takeFired(), "3:0+2");
  assert.equal(partition.nextDue, Number.POSITIVE_INFINITY);
  assert.equal([...shard.tip.range(partition.duesPrefix, partition.duesEnd)].length, 0);
});

test("more spans than fit in one operation fire in several operations", async () => {
  const { clock, partition, put, takeFired } = await newFiring();
  await put(Array.from({ length: 5000 }, (_, offset) => ({ due: 10, offset, count: 1 })));
  await clock.advance(10);
  await clock.advance(1);
  assert.equal(takeFired().split(" ").length, 5000);
  assert.equal(partition.nextSequence, 5000);
});

test("firing is retried while the shard rejects writes", async () => {
  const { clock, log, partition, put, shard, takeFired } = await newFiring();
  await put([{ due: 10, offset: 0, count: 1 }]);
  log.failNext(new CronosError("IO", "Disk is gone"));
  await assert.rejects(
    shard.execute((tx) => tx.put("k", Buffer.of(1))),
    hasCode("IO"),
  );
  await clock.advance(10);
  assert.equal(takeFired(), "");
  await clock.advance(1000);
  assert.equal(takeFired(), "0:0+1");
  assert.equal(partition.nextSequence, 1);
});

test("expect() only moves the alarm to an earlier time", async () => {
  const { firing, partition } = await newFiring();
  for (const [due, expected] of [
    [50, 50],
    [70, 50],
    [20, 20],
  ] as const) {
    firing.expect(partition, due);
    assert.equal(partition.nextDue, expected);
  }
});

test("a full disk does not refuse a duplicate because the timer is late", async (t) => {
  const lives = await CrashableDatabase.start(t);
  const { db, node } = lives;
  const done = async <T>(call: Promise<T>) => (await Promise.all([call, lives.advance(1000)]))[0];
  const event = { topic: "t", payload: "x", partitionKey: "k" };
  await done(db.events.publish({ ...event, id: "known" }));
  await done(db.events.publish({ ...event, id: "overdue", in: 60_000 }));
  node.disk.setCapacity(node.disk.usedBytes + 64 * 2 ** 20);
  const others = await node.disk.open("others", { mode: "write" });
  await others.truncate((await node.disk.freeBytes("data")) - 6 * 2 ** 20);
  await lives.advance(2000);
  await done(db.keys.set("noticed", "x"));
  await assert.rejects(db.keys.set("k", "x"), { code: "DISK_FULL" });
  node.clock.step(60_000);
  assert.equal((await done(db.events.publish({ ...event, id: "known" }))).duplicate, true);
});
