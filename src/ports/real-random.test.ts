import assert from "node:assert/strict";
import { test } from "node:test";
import { RealRandom } from "./real-random.ts";

test("bytes() never gives the same bytes twice, across blocks and at every size", () => {
  const random = new RealRandom();
  for (const count of [16, 17, 256, 257, 5000]) {
    const drawn = Array.from({ length: 600 }, () => random.bytes(count));
    assert.ok(drawn.every((bytes) => bytes.length === count));
    const tails = new Set(drawn.map((bytes) => Buffer.from(bytes).toString("hex", count - 16)));
    assert.equal(tails.size, drawn.length);
  }
});
