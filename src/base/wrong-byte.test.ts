import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import fc from "fast-check";
import { findWrongByte } from "./wrong-byte.ts";

test("findWrongByte() finds any single wrong byte, wherever it is", () => {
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
      assert.deepEqual(findWrongByte(bytes, stored, start), { at, right });
    }),
    { numRuns: 2_000 },
  );
});

test("findWrongByte() distinguishes a corrupt checksum from multi-byte damage", () => {
  const bytes = Buffer.from("a value and its key");
  const stored = crc32(bytes);
  assert.equal(findWrongByte(bytes, (stored ^ 0x100) >>> 0), "checksum");
  assert.equal(findWrongByte(Buffer.from("A value and its keY"), stored), undefined);
  assert.equal(findWrongByte(Buffer.alloc(bytes.length), stored), undefined);
  assert.equal(findWrongByte(Buffer.alloc(0), 0x12345678), undefined);
});
