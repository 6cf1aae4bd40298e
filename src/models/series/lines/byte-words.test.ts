import assert from "node:assert/strict";
import { test } from "node:test";
import { hasSpaceControlOrBackslash, dataViewOfBytes } from "./byte-words.ts";

test("hasSpaceControlOrBackslash() is exact for every byte at every position", () => {
  for (const filler of [0x21, 0x5b, 0x5d, 0x80, 0xdc, 0xff]) {
    for (let each = 0; each < 1024; each++) {
      const bytes = new Uint8Array(5).fill(filler).subarray(1);
      const code = (bytes[each >> 8] = each & 0xff);
      assert.equal(
        hasSpaceControlOrBackslash(dataViewOfBytes(bytes).getInt32(0, true)),
        code <= 0x20 || code === 0x5c,
      );
    }
  }
});
