import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import { scheduleKey } from "../topics/rows.ts";
import { deletePastRuns, recordPastRuns, readPastRuns } from "./past-runs.ts";
import type { StoredPastRun } from "./past-runs.ts";

const key = scheduleKey(1, "s");
const schedule = { key, name: "s", cron: "@every 1s", timeZone: "UTC" };

async function open() {
  const { shard } = await openTestShard();
  return {
    shard,
    note: (...notes: StoredPastRun[]) => shard.execute((tx) => recordPastRuns(tx, key, notes)),
    times: (before = Infinity) =>
      Array.from(readPastRuns(shard.tip, schedule, before), ({ at }) => at),
    rowCount: () => Array.from(shard.tip.range("", undefined)).length,
  };
}

test("the latest notes are kept in a few rows, however many come at a time", async () => {
  const { shard, note, times, rowCount } = await open();
  let count = 0;
  for (const length of [1, 15, 1, 16, 101, 3, 101, 1, 1, 40]) {
    await note(...Array.from({ length }, () => ({ kind: "ran", at: ++count, value: 0 }) as const));
    const kept = times();
    assert.deepEqual(
      kept,
      kept.map((_, index) => count - index),
    );
    assert.ok(kept.length >= Math.min(count, 112) && rowCount() <= 8, `after ${count}`);
  }
  await shard.execute((tx) => deletePastRuns(tx, key));
  assert.equal(rowCount(), 0);
});

test("missed instants are computed only with the rule that applied to them", async () => {
  const { note, times, rowCount } = await open();
  await note({ kind: "other rule", at: 0, value: 0 });
  assert.equal(rowCount(), 0);
  await note({ kind: "missed", at: 1000, value: 3000 }, { kind: "late", at: 4000, value: 1500 });
  assert.deepEqual(times(), [4000, 3000, 2000, 1000]);
  assert.deepEqual(times(3000), [2000, 1000]);
  await note({ kind: "other rule", at: 9000, value: 0 });
  assert.deepEqual(times(), [4000, 1000]);
});
