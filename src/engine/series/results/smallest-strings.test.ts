import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../../base/steps.ts";
import { SmallestStringsCollector } from "./smallest-strings.ts";

test("SmallestStringsCollector returns the smallest strings in order, whatever the input order", () => {
  const texts = Array.from({ length: 30_000 }, (_, i) => String((i * 7919) % 30_011));
  const sorted = texts.toSorted();
  for (const count of [1, 10, 5000, 20_000, Number.POSITIVE_INFINITY]) {
    const first = new SmallestStringsCollector(count);
    for (const text of texts) first.add(text);
    const found = finishSteps(first.sorted());
    assert.deepEqual(found.slice(0, count), sorted.slice(0, count));
    if (count <= 5000) assert.equal(found.length, count);
  }
});
