import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { compileSort } from "../../mql/compile-sort.ts";
import { FirstMatchCandidates } from "./first-match-candidates.ts";

const order = compileSort(documentOf({ n: 1 }), { now: 0, random: () => 0 });

test("mayBeFirst() accepts no candidate behind a document that has moved back", () => {
  const candidates = new FirstMatchCandidates();
  candidates.beginSearch(2);
  const batch = candidates.nextBatch([]);
  for (const _id of [10, 20, 30, 40]) batch.take(encodeObject({ _id, n: _id }));
  const mayBeFirst = (_id: number, n: number) =>
    candidates.mayBeFirst(encodeObject({ _id, n }), order);
  assert.deepEqual([mayBeFirst(10, 35), mayBeFirst(20, 99)], [false, false]);
  assert.deepEqual([mayBeFirst(30, 30), candidates.isOutOfOrder], [true, false]);
  assert.deepEqual([mayBeFirst(40, 40), candidates.isOutOfOrder], [false, true]);
  const { limit } = candidates;
  candidates.beginSearch(3);
  assert.equal(candidates.limit, limit, "More candidates would not have helped");
});
