import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../../test/support/torture.ts";
import { KeyCommandError } from "../key-error.ts";
import { HyperLogLogSketch } from "./sketch.ts";

test("HyperLogLogSketch round-trips, and a damaged sketch either yields a count or is rejected", () => {
  const property = fc.property(fc.nat(2_500), fc.nat(), fc.nat(255), (count, at, byte) => {
    const sketch = new HyperLogLogSketch();
    for (let n = 0; n < count; n++) sketch.add(Buffer.from(`element ${n}`));
    const bytes = sketch.encode();
    assert.deepEqual(new HyperLogLogSketch(bytes).encode(), bytes);
    assert.ok(Math.abs(new HyperLogLogSketch(bytes).count() - count) <= 1 + count * 0.03);
    assert.throws(
      () => new HyperLogLogSketch(bytes.subarray(0, at % bytes.length)),
      KeyCommandError,
    );
    bytes[at % bytes.length] = byte;
    try {
      assert.ok(Number.isSafeInteger(new HyperLogLogSketch(bytes).count()));
    } catch (error) {
      if (!(error instanceof KeyCommandError)) throw error;
    }
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(100, 10_000) });
});
