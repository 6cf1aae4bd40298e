import assert from "node:assert/strict";
import { test } from "node:test";
import { primaryDedupHash, secondaryDedupHash, primaryHashOfRepeatedId } from "./dedup-hash.ts";

test("primaryDedupHash() is never 0", () => {
  for (let hash = 0; hash < 100_000; hash++) assert.ok(primaryDedupHash(0, hash) >= 1);
  // This is the only hash that mixes to 0 for topic 0.
  assert.equal(primaryDedupHash(0, 0x9e3779b1), 1);
});

test("primaryDedupHash() and secondaryDedupHash() keep different hashes of a topic apart", () => {
  const first = new Set<number>();
  const second = new Set<number>();
  for (let hash = 0; hash < 50_000; hash++) {
    first.add(primaryDedupHash(7, hash));
    second.add(secondaryDedupHash(7, hash));
  }
  assert.equal(first.size, 50_000);
  assert.equal(second.size, 50_000);
});

test("primaryDedupHash() spreads neighbours and topics over the top bits", () => {
  const buckets = new Uint32Array(64);
  for (let topic = 0; topic < 64; topic++) {
    for (let hash = 0; hash < 1000; hash++) {
      const bucket = primaryDedupHash(topic, hash) >>> 26;
      buckets[bucket] = (buckets[bucket] as number) + 1;
    }
  }
  for (const count of buckets) assert.ok(count > 800 && count < 1200, `${count} of 1000`);
});

test("primaryHashOfRepeatedId() is never 0 and differs for each hash", () => {
  const hashes = new Set<number>();
  for (let hash = 1; hash <= 100_000; hash++) hashes.add(primaryHashOfRepeatedId(hash));
  assert.equal(hashes.size, 100_000);
  assert.ok(!hashes.has(0));
  // This is the only hash that mixes to 0.
  assert.equal(primaryHashOfRepeatedId(0x27d4eb2f), 1);
});
