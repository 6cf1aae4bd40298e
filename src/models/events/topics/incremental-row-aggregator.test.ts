import assert from "node:assert/strict";
import { test } from "node:test";
import { RowStore } from "../../../../test/support/row-store.ts";
import { encodeKeyU32 } from "../../../base/key.ts";
import { IncrementalRowAggregator } from "./incremental-row-aggregator.ts";
import { openMemoryTree } from "../../../store/memory/memory-tree.ts";
import { Store } from "../../../store/store.ts";

test("IncrementalRowAggregator counts each row once, whether it changes before or after the scan reaches it", () => {
  const store = new RowStore();
  const sums = { rows: 0, count: (_item: null, sign: number) => void (sums.rows += sign) };
  const tally = new IncrementalRowAggregator("a", () => null, sums);
  const change = (number: number, sign: 1 | -1): void => {
    const key = `a${encodeKeyU32(number)}`;
    store.run((tx) => {
      if (sign === 1) tx.put(key, new Uint8Array(0));
      else tx.delete(key);
      tally.changed(tx, { key, item: null }, sign);
    });
  };
  for (let number = 0; number < 3000; number += 2) change(number, 1);
  tally.readNextSlice(store);
  assert.equal(tally.isComplete, false);
  for (const number of [1, 2999]) change(number, 1);
  for (const number of [0, 2, 2998]) change(number, -1);
  tally.readNextSlice(store);
  assert.deepEqual([tally.isComplete, sums.rows], [true, 1499]);
});

test("IncrementalRowAggregator ends a slice among deleted rows", () => {
  const store = new Store(openMemoryTree());
  for (let number = 0; number <= 5000; number++) {
    const key = `a${encodeKeyU32(number)}`;
    if (number % 2500 === 0) store.put(key, new Uint8Array(0));
    else store.delete(key);
  }
  const sums = { rows: 0, count: () => void sums.rows++ };
  const tally = new IncrementalRowAggregator("a", () => null, sums);
  const counts: number[] = [];
  while (!tally.isComplete) {
    tally.readNextSlice(store.tip);
    counts.push(sums.rows);
  }
  assert.deepEqual(counts, [1, 1, 2, 2, 3]);
});
