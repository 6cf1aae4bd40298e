import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { openTestShard } from "../../../test/support/test-shard.ts";
import { namespaceSizesInRow, packChanges } from "./change-chunks.ts";
import { ChangeLog } from "./change-log.ts";
import { encodeWatchedScope } from "./change-scope.ts";
import {
  firstChangeNumberSince,
  lastChangeStoredAt,
  nextChangeNumber,
  oldestChangeNumber,
  prepareChange,
  readChangesFrom,
} from "./changes.ts";
import type { StoredChange } from "./changes.ts";
import { changeLogRange } from "./rows.ts";

const COUNT = 2_000;
const ids = Array.from({ length: COUNT }, (_, id) => id);

/** Every 500th document is too large for a chunk. */
function insertOf(id: number): StoredChange {
  const after = encodeObject({ _id: id, text: id % 500 === 7 ? "x".repeat(5_000) : "" });
  return { kind: "insert", namespace: "n", bucket: id < COUNT - 1 ? "b" : "last", id, after };
}

async function watchedLog(t: TestContext, mayStoreChunks?: () => boolean) {
  const { shard, clock } = await openTestShard();
  t.after(() => shard.close());
  const log = new ChangeLog(() => {}, mayStoreChunks);
  shard.run((tx) => log.watch(tx, encodeWatchedScope()));
  const rowCount = () => [...shard.tip.range(changeLogRange.start, changeLogRange.end)].length;
  const idsFrom = (from: number) => Array.from(readChangesFrom(shard.tip, from), ({ id }) => id);
  return { shard, clock, log, rowCount, idsFrom };
}

test("the commit of many changes stores few rows, and numbers them after other writers", async (t) => {
  const { shard, clock, log, rowCount, idsFrom } = await watchedLog(t);
  const transaction = shard.begin();
  for (const id of ids) log.add(transaction, [insertOf(id)]);
  shard.run((tx) => log.add(tx, [insertOf(-1)]));
  await clock.advance(1_000);
  await transaction.commit();
  assert.ok(rowCount() < COUNT / 4, `${rowCount()} rows`);
  assert.deepEqual([idsFrom(2), nextChangeNumber(shard.tip)], [[-1, ...ids], COUNT + 3]);
  for (const id of [0, 7, 8, 100, COUNT - 1]) {
    const [change] = readChangesFrom(shard.tip, id + 3);
    const { number, time, after } = change ?? assert.fail();
    assert.deepEqual([number, time, after], [id + 3, clock.now(), insertOf(id).after]);
  }
  const since = firstChangeNumberSince(shard.tip, clock.now());
  assert.deepEqual([since, lastChangeStoredAt(shard.tip)], [3, clock.now()]);
});

test("prune() keeps a chunk with unread changes, and shortens the history of its buckets", async (t) => {
  const { shard, clock, log, idsFrom } = await watchedLog(t);
  const transaction = shard.begin();
  log.add(transaction, ids.toReversed().map(insertOf));
  await transaction.commit();
  shard.run((tx) => log.prune(tx, 100));
  assert.deepEqual([oldestChangeNumber(shard.tip), idsFrom(0).length], [2, COUNT]);
  shard.run((tx) => log.prune(tx, 1_000));
  const oldest = oldestChangeNumber(shard.tip);
  assert.ok(oldest > 100 && oldest <= 1_000);
  assert.equal(idsFrom(0).length, COUNT + 2 - oldest);
  assert.equal(log.retainedHistory(encodeWatchedScope("n", "last"))?.from, clock.now() + 1);
});

test("undone statements leave no changes in chunks, and deferred writes keep their place", async (t) => {
  const { shard, log, idsFrom } = await watchedLog(t);
  const transaction = shard.begin();
  for (const id of ids) {
    if (id % 300 === 0) {
      const failing = (): never => {
        for (const count of [1, id, 1]) log.add(transaction, ids.slice(0, count).map(insertOf));
        throw new Error("undone");
      };
      assert.throws(() => transaction.savepoint(failing), /undone/);
    }
    if (id === 1_000) transaction.atCommit((tx) => log.add(tx, [insertOf(id)]));
    else log.add(transaction, [insertOf(id)]);
  }
  await transaction.commit();
  assert.deepEqual(idsFrom(2), ids);
});

test("no chunk is stored if a node of an earlier release has joined before the commit", async (t) => {
  let isUpgraded = true;
  const { shard, log, rowCount, idsFrom } = await watchedLog(t, () => isUpgraded);
  const transaction = shard.begin();
  log.add(transaction, ids.map(insertOf));
  isUpgraded = false;
  await transaction.commit();
  assert.deepEqual([rowCount(), idsFrom(2)], [COUNT + 1, ids]);
});

test("namespaceSizesInRow() returns one size for each run of changes of a namespace", () => {
  const runs = ["n", "nn", "m", "", "n", "ü"].map((namespace) => {
    const changes = (["insert", "replace", "insert"] as const).map((kind, id) => {
      return prepareChange({ ...insertOf(id), kind, namespace, bucket: "b".repeat(id + 1) });
    });
    return { namespace, changes, bytes: Buffer.concat(changes.map(({ row }) => row)).length };
  });
  const chunks = packChanges(runs.flatMap(({ changes }) => changes));
  assert.deepEqual(
    chunks.map(({ row }) => namespaceSizesInRow(row)),
    [runs.map(({ namespace, bytes }) => [namespace, bytes])],
  );
  const { row } = prepareChange(insertOf(1));
  assert.deepEqual(namespaceSizesInRow(row), [["n", row.length]]);
});
