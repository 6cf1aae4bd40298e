import assert from "node:assert/strict";
import { test } from "node:test";
import { idRangesOf, MeasurementIdMap } from "./measurement-id-map.ts";

function idsFrom(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}

function entriesOf(map: MeasurementIdMap<number>): number[] {
  const ids: number[] = [];
  map.forEach((value, id) => {
    assert.deepEqual([value, map.get(id), map.has(id)], [-id, -id, true]);
    ids.push(id);
  });
  assert.equal(map.size, ids.length);
  return ids.sort((a, b) => a - b);
}

test("idRangesOf() joins consecutive ids in any order", () => {
  const ids = [10, 2 ** 32 - 1, 2, 9, 1, 5, 11];
  assert.deepEqual(
    idRangesOf(ids.map((id) => ({ id }))).map(({ first, last }) => [first, last]),
    [
      [1, 2],
      [5, 5],
      [9, 11],
      [2 ** 32 - 1, 2 ** 32 - 1],
    ],
  );
  assert.deepEqual(idRangesOf([]), []);
});

test("MeasurementIdMap extracts exactly the given ranges, and restores them", () => {
  const all = idsFrom(1, 2_000).filter((id) => id % 7 !== 0 && (id < 1_000 || id > 1_400));
  for (const ids of [
    [5],
    idsFrom(256, 511),
    idsFrom(256, 510),
    idsFrom(257, 512),
    idsFrom(1, 3_000),
    [...idsFrom(200, 800), 802, ...idsFrom(900, 1_600)],
  ]) {
    const map = new MeasurementIdMap<number>();
    for (const id of [...all, ...all]) map.set(id, -id);
    const wanted = new Set(ids);
    const removed = map.extract(idRangesOf(ids.map((id) => ({ id }))));
    assert.deepEqual(
      entriesOf(removed),
      all.filter((id) => wanted.has(id)),
    );
    assert.deepEqual(
      entriesOf(map),
      all.filter((id) => !wanted.has(id)),
    );
    map.restore(removed);
    assert.deepEqual(entriesOf(map), all);
  }
});

test("MeasurementIdMap extracts short ranges without a lookup for each id", (t) => {
  const map = new MeasurementIdMap<number>();
  const all = idsFrom(1, 4_000);
  for (const id of all) map.set(id, -id);
  const ids = all.filter((id) => id % 101 !== 0);
  const ranges = idRangesOf(ids.map((id) => ({ id })));
  const lookups = t.mock.method(Map.prototype, "get").mock;
  const removed = map.extract(ranges);
  const count = lookups.callCount();
  lookups.restore();
  assert.ok(count < ids.length / 10, `${count} lookups`);
  assert.deepEqual(entriesOf(removed), ids);
  assert.equal(entriesOf(map).length, all.length - ids.length);
});
