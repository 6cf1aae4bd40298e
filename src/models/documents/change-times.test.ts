import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { LastChangeTimes, CHANGE_TIME_AGE_MS_MAX, CHANGE_TIME_ROWS_MAX } from "./change-times.ts";

test("recorded times are read back regardless of the time of the last log record", async () => {
  const { shard, clock } = await openTestShard();
  const times = new LastChangeTimes(shard.tip, -1);
  const began = clock.now();
  for (const scope of ["n\0ä", "n\0b", "n\0ä"]) {
    shard.run((tx) => times.note(tx, scope));
    await clock.advance(1);
  }
  const later = new LastChangeTimes(shard.tip, clock.now());
  const wanted = new Map([
    ["n\0ä", began + 2],
    ["n\0b", began + 1],
  ]);
  assert.deepEqual([later.defaultTime, later.byScope], [-1, wanted]);
  await shard.close();
});

test("beyond the limit, the times of all scopes collapse into a single time", async () => {
  const { shard, clock } = await openTestShard();
  const times = new LastChangeTimes(shard.tip, -1);
  for (let at = 0; at <= CHANGE_TIME_ROWS_MAX; at++) shard.run((tx) => times.note(tx, `n\0${at}`));
  const later = new LastChangeTimes(shard.tip, -1);
  assert.deepEqual([later.defaultTime, later.byScope.size], [clock.now(), 0]);
  await shard.close();
});

test("an operation collapses the times once, however many scopes it changes", async (t) => {
  const { shard, clock } = await openTestShard();
  const times = new LastChangeTimes(shard.tip, -1);
  shard.run((tx) => {
    for (let at = 0; at < CHANGE_TIME_ROWS_MAX; at++) times.note(tx, `n\0${at}`);
  });
  await clock.advance(1);
  shard.run((tx) => {
    const deleteRange = t.mock.method(tx, "deleteRange");
    for (const scope of ["n\0a", "n\0b", "n\x001"]) times.note(tx, scope);
    assert.equal(deleteRange.mock.callCount(), 1);
  });
  const collapsedAt = clock.now();
  await clock.advance(1);
  shard.run((tx) => times.note(tx, "n\0b"));
  for (const each of [times, new LastChangeTimes(shard.tip, -1)])
    assert.deepEqual(
      [each.defaultTime, each.byScope],
      [collapsedAt, new Map([["n\0b", clock.now()]])],
    );
  await shard.close();
});

test("an operation writes a scope's row once, and again after that was undone", async (t) => {
  const { shard, clock } = await openTestShard();
  const times = new LastChangeTimes(shard.tip, -1);
  shard.run((tx) => {
    const undone = (): never => {
      times.note(tx, "n\0b");
      throw new RangeError("undone");
    };
    assert.throws(() => tx.savepoint(undone), RangeError);
    times.note(tx, "n\0b");
    const reserve = t.mock.method(tx, "reserve");
    times.note(tx, "n\0b");
    assert.equal(reserve.mock.callCount(), 0);
  });
  assert.deepEqual(new LastChangeTimes(shard.tip, -1).byScope, new Map([["n\0b", clock.now()]]));
  await shard.close();
});

test("a new scope folds old times into the time for all scopes", async () => {
  const { shard, clock } = await openTestShard();
  const times = new LastChangeTimes(shard.tip, -1);
  const began = clock.now();
  for (let at = 0; at < 20; at++) shard.run((tx) => times.note(tx, `n\0${at}`));
  await clock.advance(CHANGE_TIME_AGE_MS_MAX + 1);
  const scopes = ["n\u00001", "n\0new", "n\u00002"];
  shard.run((tx) => scopes.forEach((scope) => times.note(tx, scope)));
  const wanted = new Map(scopes.map((scope) => [scope, clock.now()]));
  for (const each of [times, new LastChangeTimes(shard.tip, -1)])
    assert.deepEqual([each.defaultTime, each.byScope], [began, wanted]);
  await shard.close();
});
