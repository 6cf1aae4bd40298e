import assert from "node:assert/strict";
import { test } from "node:test";
import {
  addToBloomFilter,
  bloomFilterMayContain,
  bloomFilterWordCount,
  isBloomFilterSize,
} from "./bloom-filter.ts";
import { mixBits } from "./mix-bits.ts";

const hash1 = (id: number): number => mixBits(id);
const hash2 = (id: number): number => mixBits(id ^ 0x5bd1e995);

test("bloomFilterMayContain() is true for every id that was added and rarely for another one", () => {
  for (const ids of [1, 30, 10_000]) {
    const filter = new Uint32Array(bloomFilterWordCount(ids));
    for (let i = 0; i < ids; i++) addToBloomFilter(filter, hash1(i), hash2(i));
    for (let i = 0; i < ids; i++) assert.ok(bloomFilterMayContain(filter, hash1(i), hash2(i)));
    let wrong = 0;
    for (let i = ids; i < ids + 100_000; i++) {
      if (bloomFilterMayContain(filter, hash1(i), hash2(i))) wrong++;
    }
    assert.ok(wrong < 300, `${wrong} of 100,000 with ${ids} ids`);
  }
});

test("bloomFilterMayContain() stays inside the filter for the smallest and the largest hash", () => {
  const filter = new Uint32Array(bloomFilterWordCount(1000));
  for (const hash of [0, 1, 0xffffffff]) {
    addToBloomFilter(filter, hash, hash);
    assert.ok(bloomFilterMayContain(filter, hash, hash));
  }
});

test("bloomFilterWordCount() is a size that isBloomFilterSize() accepts, 16 bits for each id", () => {
  for (const ids of [1, 21, 22, 1000, 10_000_000])
    assert.ok(isBloomFilterSize(bloomFilterWordCount(ids)));
  assert.equal(bloomFilterWordCount(10_000_000) * 32, 160_000_000);
  assert.equal(isBloomFilterSize(0), false);
  assert.equal(isBloomFilterSize(9), false);
});
