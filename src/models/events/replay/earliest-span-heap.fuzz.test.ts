import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { PartitionDueSpan } from "./earliest-span-heap.ts";
import { isSpanBefore, EarliestSpanHeap } from "./earliest-span-heap.ts";

const span: fc.Arbitrary<PartitionDueSpan> = fc
  .tuple(fc.nat(20), fc.nat(3), fc.nat(1000))
  .map(([due, partition, offset]) => ({ due, partition, offset, count: 1 }));

function sorted(spans: readonly PartitionDueSpan[]): PartitionDueSpan[] {
  return spans.toSorted((a, b) => (isSpanBefore(a, b) ? -1 : 1));
}

function takeAll(set: EarliestSpanHeap): PartitionDueSpan[] {
  const taken: PartitionDueSpan[] = [];
  for (let next = set.pop(); next !== undefined; next = set.pop()) taken.push(next);
  return taken;
}

test("EarliestSpanHeap keeps the earliest spans, reports its bound, and returns them in order", () => {
  const spans = fc.uniqueArray(span, { maxLength: 3000, selector: (each) => JSON.stringify(each) });
  fc.assert(
    fc.property(spans, fc.integer({ min: 1, max: 1500 }), fc.nat(20), (all, keptMax, due) => {
      const set = new EarliestSpanHeap(keptMax);
      for (const each of all) set.add(each);
      const { bound } = set;
      const expected = sorted(all);
      const complete =
        bound === undefined ? expected : expected.filter((each) => !isSpanBefore(bound, each));
      assert.ok(set.size <= 2 * keptMax);
      assert.ok(bound === undefined || complete.length >= keptMax);
      assert.equal(set.countBefore(due), complete.filter((each) => each.due < due).length);
      const next = { due, partition: 1, offset: 500 };
      set.order(next);
      assert.deepEqual(
        takeAll(set),
        complete.filter((each) => !isSpanBefore({ ...next, count: 1 }, each)),
      );
    }),
    { numRuns: 50 },
  );
});
