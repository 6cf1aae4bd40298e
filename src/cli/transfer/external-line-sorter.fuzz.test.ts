import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../test/support/torture.ts";
import { ExternalLineSorter } from "./external-line-sorter.ts";

test("ExternalLineSorter sorts like an array, however small its buffer is", () => {
  const lines = fc.array(fc.string({ unit: fc.constantFrom(..."ab\té😀") }), { size: "medium" });
  const isSorted = (given: readonly string[], charactersMax: number): void => {
    const sorter = new ExternalLineSorter(charactersMax);
    for (const line of given) sorter.add(line);
    assert.deepEqual([...sorter.sorted()], given.toSorted());
    sorter.close();
  };
  const property = fc.property(lines, fc.integer({ min: 1, max: 100 }), isSorted);
  fc.assert(property, { seed: testSeed, numRuns: rounds(100, 5000) });
});
