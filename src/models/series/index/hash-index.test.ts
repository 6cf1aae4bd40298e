import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import type { Shard } from "../../../shard/shard.ts";
import { SeriesHashIndex } from "./hash-index.ts";

const dead = 9;
const options = { isAlive: (id: number) => id !== dead, mergeMin: 1000 };

function hashOf(id: number): number {
  return Math.imul(id, 0x9e3779b1) >>> 0;
}

function openHashes(shard: Shard): SeriesHashIndex {
  const hashes = new SeriesHashIndex(options);
  hashes.rebuild(shard.tip);
  return hashes;
}

/** Adds series with ids from `from` to `to`. Every third one belongs to a dropped measurement. */
function add(shard: Shard, hashes: SeriesHashIndex, [from, to]: readonly [number, number]): void {
  shard.run((tx) => {
    hashes.begin(tx);
    for (let id = from; id < to; id++) {
      hashes.add({ hash: hashOf(id), measurementId: id % 3 === 0 ? dead : 1, seriesId: id });
    }
    hashes.flush(tx);
  });
}

function check(shard: Shard, hashes: SeriesHashIndex, end: number): void {
  for (let id = 1; id < end + 100; id++) {
    const place = { hash: hashOf(id), measurementId: 1 };
    const found = hashes.find(shard.tip, place, (seriesId) => seriesId === id);
    assert.equal(found, id < end && id % 3 !== 0 ? id : 0, `${id} of ${end}`);
  }
}

test("SeriesHashIndex finds series that were added before, during and after a merge", async () => {
  const { shard } = await openTestShard();
  const hashes = openHashes(shard);
  let end = 1;
  for (let round = 0; round < 6; round++) {
    add(shard, hashes, [end, end + 9000]);
    end += 9000;
    check(shard, hashes, end);
    assert.ok(hashes.isWorkDue);
    while (hashes.isWorkDue) {
      shard.run((tx) => hashes.mergeStep(tx));
      add(shard, hashes, [end, end + 10]);
      end += 10;
      if (round % 2 === 0) check(shard, hashes, end);
    }
    check(shard, hashes, end);
  }
  // All but the newest entries are in buckets, and the dropped measurement has no entries left.
  const buckets = [...shard.tip.range("Si\x01", "Si\x02")];
  const entries = buckets.reduce((sum, [, { length }]) => sum + length / 12, 0);
  assert.ok(entries > 30_000 && entries < 37_000, `${entries}`);
  assert.ok(buckets.length >= 64);
});

test("SeriesHashIndex resumes a merge that another process started", async () => {
  const { shard } = await openTestShard();
  let hashes = openHashes(shard);
  add(shard, hashes, [1, 60_000]);
  while (hashes.isWorkDue) shard.run((tx) => hashes.mergeStep(tx));
  add(shard, hashes, [60_000, 70_000]);
  let isDone = false;
  for (let end = 70_000; !isDone; end += 5) {
    isDone = shard.run((tx) => hashes.mergeStep(tx));
    add(shard, hashes, [end, end + 5]);
    hashes = openHashes(shard);
    check(shard, hashes, end + 5);
  }
});

test("SeriesHashIndex rolls back undone additions, and omits deleted series", async () => {
  const { shard } = await openTestShard();
  const hashes = openHashes(shard);
  add(shard, hashes, [1, 3000]);
  const undone = (): void => {
    shard.run((tx) => {
      hashes.begin(tx);
      for (let id = 3000; id < 9000; id++) {
        hashes.add({ hash: hashOf(id), measurementId: 1, seriesId: id });
      }
      hashes.flush(tx);
      throw new Error("undone");
    });
  };
  assert.throws(undone, /undone/);
  check(shard, hashes, 3000);
  shard.run((tx) => {
    hashes.begin(tx);
    for (let id = 1; id < 3000; id += 2) {
      hashes.remove({ hash: hashOf(id), measurementId: 1, seriesId: id });
    }
    hashes.flush(tx);
  });
  while (hashes.isWorkDue) shard.run((tx) => hashes.mergeStep(tx));
  const isThere = [1, 2, 4, 5].map((id) => {
    return hashes.find(shard.tip, { hash: hashOf(id), measurementId: 1 }, () => true) === id;
  });
  assert.deepEqual(isThere, [false, true, true, false]);
});

test("SeriesHashIndex stays small while series come and go, also across restarts", async () => {
  const { shard } = await openTestShard();
  const hashes = new SeriesHashIndex({ isAlive: options.isAlive });
  const storedBytes = () =>
    [...shard.tip.range("Si", "Sj")].reduce((sum, [, { length }]) => sum + length, 0);
  const seriesOf = (seriesId: number) => ({ hash: hashOf(seriesId), measurementId: 1, seriesId });
  for (let id = 1; id < 2_000; id++) {
    shard.run((tx) => {
      hashes.begin(tx);
      hashes.add(seriesOf(id));
      if (id > 50) hashes.remove(seriesOf(id - 50));
      hashes.flush(tx);
    });
    if (id % 100 === 0) hashes.rebuild(shard.tip);
    while (hashes.isWorkDue) shard.run((tx) => hashes.mergeStep(tx));
  }
  assert.ok(storedBytes() < 8_000);
  for (let id = 1_950; id < 2_000; id++)
    assert.equal(
      hashes.find(shard.tip, seriesOf(id), (found) => found === id),
      id,
    );
  shard.run((tx) => {
    hashes.begin(tx);
    for (let id = 2_000; id < 4_000; id++) hashes.add({ ...seriesOf(id), measurementId: dead });
    hashes.flush(tx);
  });
  hashes.countRemoved(2_000);
  while (hashes.isWorkDue) shard.run((tx) => hashes.mergeStep(tx));
  assert.ok(storedBytes() < 1_000);
});
