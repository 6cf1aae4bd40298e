import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../../test/support/torture.ts";
import { finishSteps } from "../../base/steps.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { openMemoryTree } from "../../store/memory/memory-tree.ts";
import { MergedRowIterator } from "../../store/merged-rows.ts";
import { Store } from "../../store/store.ts";
import { RowSampler } from "./row-sampler.ts";

function start(seed: number) {
  const store = new Store(openMemoryTree());
  const sampler = new RowSampler(new SeededRandom(seed));
  const add = (prefix: string, count: number): void => {
    for (let at = 0; at < count; at++) store.put(prefix + at, Buffer.alloc(1));
  };
  const draw = (count: number, size: number): string[] => {
    const keys: string[] = [];
    finishSteps(sampler.draw(store.tip, { prefix: "h", size }, ([key]) => keys.push(key) < count));
    return keys;
  };
  return { store, add, draw };
}

function assertShare(keys: readonly string[], prefix: string, expected: number): void {
  const share = keys.filter((key) => key.startsWith(prefix)).length / keys.length;
  assert.ok(Math.abs(share - expected) < 0.08, `${prefix} has a share of ${share}`);
}

for (const seed of seeds(2)) {
  test(`RowSampler: draws stay even while rows are added and replaced (seed ${seed})`, () => {
    const { store, add, draw } = start(seed);
    add("ha", 200);
    add("huser:000", 1800);
    assertShare(draw(2000, 2000), "ha", 0.1);
    add("hv", 2000);
    assertShare(draw(2000, 4000), "hv", 0.5);
    store.deleteRange("hv", "hw");
    add("h0", 2000);
    assertShare(draw(2000, 4000), "h0", 0.5);
  });

  test(`RowSampler: draws reach every row of the range and no other (seed ${seed})`, () => {
    const { add, draw } = start(seed);
    for (const prefix of ["g", "h", "i"]) add(prefix, 70);
    draw(1, 70);
    for (const prefix of ["h!", "h~"]) add(prefix, 1);
    assert.equal(new Set(draw(2000, 72)).size, 72);
  });

  test(`RowSampler: only the first draw reads the whole range (seed ${seed})`, (t) => {
    const { add, draw } = start(seed);
    add("h", 5000);
    draw(1, 5000);
    const reads = t.mock.method(MergedRowIterator.prototype, "next").mock;
    draw(10, 5000);
    assert.ok(reads.callCount() < 2000);
  });

  test(`RowSampler: a draw ends if the rows are missing (seed ${seed})`, () => {
    assert.deepEqual(start(seed).draw(1, 1000), []);
  });
}
