import assert from "node:assert/strict";
import { test } from "node:test";
import { hashSeriesKeyBytes, SeriesKeyCache } from "./key-cache.ts";
import type { HashedSeriesKey } from "./key-cache.ts";

function keyOf(text: string, seed = 1): HashedSeriesKey {
  const bytes = Buffer.from(`xx${text}`);
  const end = bytes.length;
  return { bytes, start: 2, end, hash: hashSeriesKeyBytes(bytes, 2, { end, seed }) };
}

test("SeriesKeyCache finds added keys by their bytes and seed", () => {
  const cache = new SeriesKeyCache<string>();
  for (let i = 0; i < 5000; i++) cache.add(keyOf(`k${i}`), { measurement: "m", seriesId: i });
  for (let i = 0; i < 5000; i++) {
    assert.equal(cache.find(keyOf(`k${i}`)), "m");
    assert.equal(cache.seriesId, i);
  }
  assert.equal(cache.find(keyOf("k")), undefined);
  assert.equal(cache.find(keyOf("k1", 2)), undefined);
  cache.clear();
  assert.equal(cache.find(keyOf("k1")), undefined);
});

test("SeriesKeyCache evicts only keys that were unused for two generations", () => {
  const cache = new SeriesKeyCache<string>();
  cache.add(keyOf("kept"), { measurement: "m", seriesId: 1 });
  cache.add(keyOf("lost"), { measurement: "m", seriesId: 2 });
  const long = "x".repeat(60_000);
  for (let i = 0; i < 4000; i++) {
    cache.add(keyOf(`${long}${i}`), { measurement: "m", seriesId: i });
    if (i % 100 === 0) assert.equal(cache.find(keyOf("kept")), "m");
  }
  assert.equal(cache.find(keyOf("kept")), "m");
  assert.equal(cache.seriesId, 1);
  assert.equal(cache.find(keyOf("lost")), undefined);
});

test("SeriesKeyCache distinguishes keys with equal hashes", () => {
  const cache = new SeriesKeyCache<string>();
  const a = { ...keyOf("a"), hash: 7 };
  const b = { ...keyOf("b"), hash: 7 };
  cache.add(a, { measurement: "m", seriesId: 1 });
  assert.equal(cache.find(b), undefined);
  cache.add(b, { measurement: "m", seriesId: 2 });
  cache.find(a);
  assert.equal(cache.seriesId, 1);
});
