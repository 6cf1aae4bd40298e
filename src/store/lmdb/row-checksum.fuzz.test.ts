import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import fc from "fast-check";
import { keyFromBytes } from "../../base/key.ts";
import { rowChecksum } from "./row-checksum.ts";

test("rowChecksum() is zlib's CRC-32 of the value and the key", () => {
  const bytes = fc.uint8Array({ maxLength: 300, size: "max" });
  fc.assert(
    fc.property(bytes, bytes, (key, value) => {
      assert.equal(rowChecksum(keyFromBytes(key), value), crc32(Buffer.concat([value, key])));
    }),
    { numRuns: 500 },
  );
});
