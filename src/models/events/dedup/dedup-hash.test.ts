import assert from "node:assert/strict";
import { test } from "node:test";
import { dedupHash1, dedupHash2, repeatedIdHash1 } from "./dedup-hash.ts";

test("dedupHash1() is never 0", () => {
  for (let hash = 0; hash < 100_000; hash++) assert.ok(dedupHash1(0, hash) >= 1);
  // This is the only hash that mixes to 0 for topic 0.
  assert.equal(dedupHash1(0, 0x9e3779b1), 1);
});

test("dedupHash1() and dedupHash2() keep different hashes of a topic apart", () => {
  const first = new Set<number>();
  const second = new Set<number>();
  for (let hash = 0; hash < 50_000; hash++) {
    first.add(dedupHash1(7, hash));
    second.add(dedupHash2(7, hash));
  }
  assert.equal(first.size, 50_000);
  assert.equal(second.size, 50_000);
});

test("dedupHash1() spreads neighbours and topics over the top bits", () => {
  const buckets = new Uint32Array(64);
  for (let topic = 0; topic < 64; topic++) {
    for (let hash = 0; hash < 1000; hash++) {
      const bucket = dedupHash1(topic, hash) >>> 26;
      buckets[bucket] = (buckets[bucket] as number) + 1;
    }
  }
  for (const count of buckets) assert.ok(count > 800 && count < 1200, `${count} of 1000`);
});

test("repeatedIdHash1() is never 0 and differs for each hash", () => {
  const hashes = new Set<number>();
  for (let hash = 1; hash <= 100_000; hash++) hashes.add(repeatedIdHash1(hash));
  assert.equal(hashes.size, 100_000);
  assert.ok(!hashes.has(0));
  // This is the only hash that mixes to 0.
  assert.equal(repeatedIdHash1(0x27d4eb2f), 1);
});
