import assert from "node:assert/strict";
import { test } from "node:test";
import { logIndex } from "../../base/ids.ts";
import { RecordSequenceMap } from "./record-sequence-map.ts";

/**
 * The first fence has records 1 to 3, the fence at 20 has none, and the fence at 36 starts at
 * record 4.
 */
function threeRuns(): RecordSequenceMap {
  const runs = [
    { sequence: 1, nextIndex: logIndex(1) },
    { sequence: 20, nextIndex: logIndex(4) },
    { sequence: 36, nextIndex: logIndex(4) },
  ];
  return new RecordSequenceMap(runs, logIndex(1));
}

const cases: readonly (readonly [number, number])[] = [
  [1, 17],
  [3, 19],
  [4, 52],
  [10, 58],
];

for (const [index, sequence] of cases) {
  test(`RecordSequenceMap.sequenceOf() of record ${index} is ${sequence}`, () => {
    assert.equal(threeRuns().sequenceOf(logIndex(index)), sequence);
  });
}

test("RecordSequenceMap.lastOf() ends a run before the next one, and leaves the newest open", () => {
  const runs = threeRuns();
  assert.equal(runs.lastOf(runs.runOf(logIndex(2))), 3);
  assert.equal(runs.lastOf(runs.newest), undefined);
});

test("RecordSequenceMap.add() starts the run for new records", () => {
  const runs = threeRuns();
  runs.add({ sequence: 100, nextIndex: logIndex(48) });
  assert.equal(runs.sequenceOf(logIndex(47)), 95);
  assert.equal(runs.sequenceOf(logIndex(48)), 116);
});

test("RecordSequenceMap.trim() drops earlier runs and keeps the sequences of the rest", () => {
  const runs = threeRuns();
  runs.trim(logIndex(2));
  assert.equal(runs.count, 3);
  assert.equal(runs.first, 2);
  assert.equal(runs.sequenceOf(logIndex(2)), 18);
  runs.trim(logIndex(5));
  assert.equal(runs.count, 1);
  assert.equal(runs.sequenceOf(logIndex(5)), 53);
});
