import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { finishSteps } from "../../base/steps.ts";
import {
  bitAt,
  combineBits,
  countOnes,
  findBit,
  putBit,
  applyBitfieldOverflow,
  readBitfield,
  writeBitfield,
} from "./bits.ts";

const span = fc
  .tuple(fc.uint8Array({ minLength: 1, maxLength: 6 }), fc.nat(47), fc.nat(47))
  .map(([bytes, a, b]) => {
    const [first, last] = a < b ? [a, b] : [b, a];
    const end = bytes.length * 8 - 1;
    return { bytes, first: Math.min(first, end), last: Math.min(last, end) };
  });

test("combineBits: pads sources of any length with zeros", () => {
  const lengths = fc.constantFrom(0, 1, 5, 65_536, 65_537, 70_000);
  const source = fc.tuple(lengths, fc.uint8Array({ minLength: 1, maxLength: 7 }));
  const operators = {
    AND: (a: number, b: number) => a & b,
    OR: (a: number, b: number) => a | b,
    XOR: (a: number, b: number) => a ^ b,
  };
  const sourceLists = fc.array(source, { minLength: 1, maxLength: 4 });
  const rule = fc.property(sourceLists, fc.constantFrom("AND", "OR", "XOR"), (shapes, name) => {
    const sources = shapes.map(([length, pattern]) => Buffer.alloc(length, pattern));
    const expected = Buffer.alloc(Math.max(...shapes.map(([length]) => length))).map((_, at) =>
      sources.map((each) => each[at] ?? 0).reduce(operators[name]),
    );
    assert.ok(finishSteps(combineBits(name, sources)).equals(expected));
  });
  fc.assert(rule, { numRuns: 30 });
});

test("countOnes, findBit: agree with a bit-by-bit scan", () => {
  fc.assert(
    fc.property(span, fc.constantFrom<0 | 1>(0, 1), ({ bytes, first, last }, bit) => {
      const bits = Array.from({ length: last - first + 1 }, (_, at) => bitAt(bytes, first + at));
      assert.equal(countOnes(bytes, first, last), bits.filter((each) => each === 1).length);
      const found = bits.indexOf(bit);
      assert.equal(findBit(bytes, bit, { first, last }), found < 0 ? -1 : first + found);
    }),
  );
});

test("countOnes, findBit: see one differing bit at any position of several words", () => {
  for (const bit of [0, 1] as const) {
    for (let at = 3; at <= 140; at++) {
      const bytes = Buffer.alloc(19, bit === 1 ? 0 : 0xff).subarray(1);
      putBit(bytes, at, bit);
      assert.equal(findBit(bytes, bit, { first: 3, last: 140 }), at);
      assert.equal(findBit(bytes, bit, { first: 3, last: at - 1 }), -1);
      assert.equal(countOnes(bytes, 3, 140), bit === 1 ? 1 : 137);
    }
  }
});

test("writeBitfield: round-trips the value and preserves the surrounding bits", () => {
  const type = fc.tuple(fc.boolean(), fc.integer({ min: 1, max: 63 }));
  fc.assert(
    fc.property(type, fc.nat(40), fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n }), (t, at, n) => {
      const [signed, bits] = t;
      const bytes = Buffer.alloc(14, 0xaa);
      const value = applyBitfieldOverflow(n, { signed, bits }, "WRAP") as bigint;
      writeBitfield(bytes, { signed, bits }, { offset: at, value });
      assert.equal(readBitfield(bytes, { signed, bits }, at), value);
      for (let around = 0; around < 112; around++) {
        if (around >= at && around < at + bits) continue;
        assert.equal(bitAt(bytes, around), around % 2 === 0 ? 1 : 0);
      }
    }),
  );
});
