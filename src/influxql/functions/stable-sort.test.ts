import assert from "node:assert/strict";
import { test } from "node:test";
import { runWithoutPausing } from "../select/plan/pacer.ts";
import { stableSortIndexes } from "./stable-sort.ts";

test("stableSortIndexes() is stable and agrees with toSorted()", () => {
  for (const count of [0, 1, 2, 4096, 4097, 8192, 12_289, 50_000]) {
    for (const kinds of [3, 1009, 1_000_003]) {
      const values = Array.from({ length: count }, (_, place) => (place * 7919) % kinds);
      const compare = (a: number, b: number): number => (values[a] ?? 0) - (values[b] ?? 0);
      const places = Uint32Array.from(values.keys());
      const expected = Array.from(places).toSorted(compare);
      assert.deepEqual([...runWithoutPausing(stableSortIndexes(places, compare))], expected);
    }
  }
});
