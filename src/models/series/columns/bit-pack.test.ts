import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../../test/support/test-shard.ts";
import {
  bitWidthOf,
  VALUES_PER_PACKED_GROUP,
  loadUnpackBuffer,
  bitPack,
  packedByteLength,
  bitUnpack,
} from "./bit-pack.ts";

test("bitUnpack() reverses bitPack() for every width and count", () => {
  for (let width = 1; width <= 32; width++) {
    for (const count of [1, 2, 31, 32, 33, 127, VALUES_PER_PACKED_GROUP]) {
      const most = 2 ** width - 1;
      const numbers = Uint32Array.from({ length: count }, (_, i) => {
        return i % 3 === 0 ? most : Math.imul(i, 0x9e3779b1) & most;
      });
      const packed = Uint8Array.from(bitPack(numbers, count, width));
      assert.equal(packed.length, packedByteLength(count, width));
      loadUnpackBuffer(packed, 0, packed.length);
      const into = new Uint32Array(VALUES_PER_PACKED_GROUP);
      bitUnpack(into, count, { at: 0, width });
      assert.deepEqual(into.subarray(0, count), numbers, `${count} of ${width} bits`);
    }
  }
});

test("loadUnpackBuffer() throws CORRUPTION if the input is too short", () => {
  assert.throws(() => loadUnpackBuffer(new Uint8Array(10), 4, 7), hasCode("CORRUPTION"));
});

test("bitWidthOf() returns the bit width of integers up to 2^53 - 1", () => {
  const cases = [0, 1, 2, 255, 256, 2 ** 32 - 1, 2 ** 32, 2 ** 53 - 1];
  assert.deepEqual(
    cases.map((value) => bitWidthOf(value)),
    [0, 1, 2, 8, 9, 32, 33, 53],
  );
});
