import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import fc from "fast-check";
import { findCorruptByte } from "./corrupt-byte.ts";

test("findCorruptByte() finds any single wrong byte, wherever it is", () => {
  const changed = fc.tuple(
    fc.uint8Array({ minLength: 1, maxLength: 3_000 }),
    fc.nat(),
    fc.integer({ min: 1, max: 255 }),
    fc.integer({ min: 0, max: 0xffffffff }),
  );
  fc.assert(
    fc.property(changed, ([bytes, place, flip, start]) => {
      const stored = crc32(bytes, start);
      const at = place % bytes.length;
      const right = bytes[at] as number;
      bytes[at] = right ^ flip;
      assert.deepEqual(findCorruptByte(bytes, stored, start), { at, right });
    }),
    { numRuns: 2_000 },
  );
});

test("findCorruptByte() distinguishes a corrupt checksum from multi-byte damage", () => {
  const bytes = Buffer.from("a value and its key");
  const stored = crc32(bytes);
  assert.equal(findCorruptByte(bytes, (stored ^ 0x100) >>> 0), "checksum");
  assert.equal(findCorruptByte(Buffer.from("A value and its keY"), stored), undefined);
  assert.equal(findCorruptByte(Buffer.alloc(bytes.length), stored), undefined);
  assert.equal(findCorruptByte(Buffer.alloc(0), 0x12345678), undefined);
});
