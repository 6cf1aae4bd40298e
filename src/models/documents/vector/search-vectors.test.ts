import assert from "node:assert/strict";
import { test } from "node:test";
import { normalizeVectorForMetric, scoreFunctions, vectorDistanceMetrics } from "./distance.ts";
import { TopScores } from "./search-vectors.ts";

test("scores are 1 for equal vectors and less for others", () => {
  for (const distance of vectorDistanceMetrics) {
    const [a, b] = [
      [0.6, 0, 0.8],
      [0, 1, 0],
    ].map((each) => {
      return normalizeVectorForMetric(distance, Float32Array.from(each)) as Float32Array;
    }) as [Float32Array, Float32Array];
    assert.equal(scoreFunctions[distance](a, a, 0), 1, distance);
    assert.ok(scoreFunctions[distance](a, b, 0) < 1, distance);
  }
  assert.equal(normalizeVectorForMetric("cosine", new Float32Array(3)), undefined);
});

test("cosine scores do not depend on vector length", () => {
  const [a, b] = [1, 7].map((length) => {
    return normalizeVectorForMetric("cosine", Float32Array.of(length, 2 * length)) as Float32Array;
  }) as [Float32Array, Float32Array];
  assert.equal(scoreFunctions.cosine(a, b, 0), 1);
});

test("the top-k collector keeps the items with the highest scores", () => {
  const best = new TopScores<number>(10);
  const all = Array.from({ length: 1_000 }, (_, at) => (at * 617) % 1_000);
  for (const score of all) best.add(score, score);
  const expected = Array.from({ length: 10 }, (_, at) => 999 - at);
  assert.deepEqual(
    best.inOrder().map(({ item }) => item),
    expected,
  );
});
