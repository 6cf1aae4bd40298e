import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeSnappy, decompressSnappy } from "./snappy.ts";

const unpack = (...bytes: number[]): string | undefined =>
  decompressSnappy(Buffer.from(bytes), 1000)?.toString("latin1");

test("decompressSnappy() reads what encodeSnappy() wrote, of any length", () => {
  for (const length of [0, 1, 60, 127, 128, 65_535, 65_536, 65_537, 200_000]) {
    const bytes = Buffer.alloc(length, "0123456789abcdef");
    assert.deepEqual(decompressSnappy(encodeSnappy(bytes), length), bytes);
    if (length > 0) assert.equal(decompressSnappy(encodeSnappy(bytes), length - 1), undefined);
  }
});

test("decompressSnappy() expands copies, including copies that overlap their output", () => {
  const literal = [1 << 2, 0x61, 0x62];
  assert.equal(unpack(10, ...literal, (4 << 2) | 1, 2), "ab".repeat(5));
  assert.equal(unpack(5, ...literal, (2 << 2) | 2, 1, 0), "abbbb");
  assert.equal(unpack(4, ...literal, (1 << 2) | 3, 2, 0, 0, 0), "abab");
});

test("decompressSnappy() rejects truncated input, oversized output and offsets before the start", () => {
  const broken = [[], [0x80], [3, 4, 0x61], [1, 4, 0x61, 0x62], [6, 0, 0x61, 1, 2], [5, 0, 1]];
  for (const bytes of broken) assert.equal(unpack(...bytes), undefined);
});

test("decompressSnappy() terminates on a literal whose length is negative in 32 bits", () => {
  assert.equal(unpack(10, 63 << 2, 0xfa, 0xff, 0xff, 0xff, 0), undefined);
});
