import assert from "node:assert/strict";
import { test } from "node:test";
import { PartitionFixture } from "../../../../test/support/partition-fixture.ts";
import { shardTimeMs } from "../../../base/ids.ts";
import {
  readConsumedDueTime,
  expireFinishTimes,
  DEDUP_GRACE_MS_MAX,
  dedupGraceMs,
  lastFinishTime,
  recordFinishTime,
  FINISH_TIMES_PER_ROW,
} from "./finish-times.ts";

function opened() {
  const fixture = new PartitionFixture();
  const { store, partition } = fixture;
  const finish = (now: number, span: { offset: number; count: number }, ephemeral = false) => {
    store.now = shardTimeMs(now);
    store.run((tx) => recordFinishTime(tx, { partition, ephemeral }, { due: 100, ...span }));
  };
  const last = (offset: number, end = offset + 1) =>
    lastFinishTime(store, partition, { offset, end });
  const rows = (): number => store.range("", undefined).length;
  return { fixture, store, partition, finish, last, rows };
}

test("dedupGraceMs() is 1% of dedupTtlMs, up to a limit", () => {
  const { fixture, partition } = opened();
  for (const [ttl, grace] of [
    [0, 0],
    [99, 0],
    [60_000, 600],
    [7e8, DEDUP_GRACE_MS_MAX],
  ] as const) {
    fixture.settings.dedupTtlMs = ttl;
    assert.equal(dedupGraceMs(partition), grace);
  }
});

test("recordFinishTime() stores nothing within the grace period, and exact times after it", () => {
  const { finish, last, rows } = opened();
  finish(110, { offset: 0, count: 100 });
  assert.equal(rows(), 0);
  finish(111, { offset: 10, count: 30 });
  finish(500, { offset: 15, count: 2 });
  const times = [9, 10, 14, 15, 16, 17, 39, 40].map((offset) => last(offset));
  assert.deepEqual(times, [0, 111, 111, 500, 500, 111, 111, 0]);
  assert.deepEqual([last(0, 10), last(0, 15), last(0, 16), last(17, 99)], [0, 111, 500, 111]);
});

test("recordFinishTime() counts a private subscription only where there is no group", () => {
  const { fixture, store, partition, finish, rows } = opened();
  fixture.settle(0);
  finish(900, { offset: 0, count: 1 }, true);
  assert.equal(rows(), 0);
  fixture.settle(0, true);
  finish(900, { offset: 0, count: 1 }, true);
  assert.deepEqual([rows(), readConsumedDueTime(store, partition)], [1, 110]);
});

test("expireFinishTimes() deletes old rows in batches", () => {
  const { store, partition, finish, last, rows } = opened();
  finish(200, { offset: 0, count: 1500 * FINISH_TIMES_PER_ROW });
  finish(300, { offset: 5, count: 1 });
  const expire = (from = 0) => {
    return store.run((tx) => expireFinishTimes(tx, partition, { from, until: 200 }));
  };
  const first = expire();
  assert.deepEqual(first, { next: 1024 * FINISH_TIMES_PER_ROW, hasKept: true });
  assert.deepEqual(expire(first.next), { next: undefined, hasKept: false });
  assert.deepEqual([rows(), last(5)], [1, 300]);
});
