import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import fc from "fast-check";
import { combineChecksums } from "./combine-checksums.ts";

test("combineChecksums() gives the checksum of the concatenated parts", () => {
  const part = fc.uint8Array({ minLength: 1, maxLength: 50 });
  const paddings = fc.oneof(fc.nat(10), fc.nat(3 * 1024 * 1024));
  fc.assert(
    fc.property(part, part, paddings, (first, start, padding) => {
      const second = Buffer.concat([start, Buffer.alloc(padding, start)]);
      const known = { crc: crc32(second), byteLength: second.length };
      assert.equal(combineChecksums(crc32(first), known), crc32(second, crc32(first)));
    }),
    { numRuns: 40 },
  );
});
