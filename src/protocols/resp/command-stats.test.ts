import assert from "node:assert/strict";
import { test } from "node:test";
import { CommandStats } from "./command-stats.ts";

test("CommandStats.countsFor(): a measured duration applies to all calls since the last measurement", () => {
  const stats = new CommandStats();
  const counts = stats.countsFor("get");
  for (let n = 0; n < 9; n++) counts.recordCall();
  assert.equal(counts.hasTimes, false);
  counts.recordDuration(0.003, true);
  counts.recordCall();
  counts.recordDuration(5, true);
  assert.equal(counts.calls, 10);
  assert.equal(Math.round(counts.totalUs), 9 * 3 + 5_000);
  assert.deepEqual(counts.histogram, [
    [4, 9],
    [8192, 10],
  ]);
  const half = counts.percentile(50);
  const most = counts.percentile(99);
  assert.ok(half >= 3 && half < 3.3 && most >= 5_000 && most < 5_500, `${half} and ${most} µs`);
});

test("CommandStats records durations of any length, unless histograms are disabled", () => {
  const counts = new CommandStats().countsFor("set");
  for (const ms of [0, -1, 1e9]) {
    counts.recordCall();
    counts.recordDuration(ms, true);
  }
  assert.deepEqual(
    counts.histogram.map(([, calls]) => calls),
    [2, 3],
  );
  const silent = new CommandStats().countsFor("set");
  silent.recordCall();
  silent.recordDuration(1, false);
  assert.deepEqual([silent.hasTimes, silent.totalUs, silent.percentile(50)], [false, 1_000, 0]);
});

test("CommandStats.error() counts errors by prefix, and limits the number of prefixes", () => {
  const stats = new CommandStats();
  stats.countsFor("get").rejected++;
  for (const text of ["ERR a", "ERR b", "WRONGTYPE c"]) stats.error(text);
  assert.deepEqual(
    [...stats.errors],
    [
      ["ERR", 2],
      ["WRONGTYPE", 1],
    ],
  );
  for (let n = 0; n < 1_000; n++) stats.error(`E${n} x`);
  assert.equal(stats.errors.size, 129);
  assert.equal(stats.errorReplies, 1_003);
  assert.deepEqual(
    stats.commands.map(({ name }) => name),
    ["get"],
  );
  stats.reset();
  assert.deepEqual([stats.errors.size, stats.errorReplies, stats.commands.length], [0, 0, 0]);
});
