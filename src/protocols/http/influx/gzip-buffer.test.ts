import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { gzipBuffer } from "./gzip-buffer.ts";

test("gzipBuffer() is valid gzip at every size, and compresses from 4 KiB", () => {
  for (const length of [0, 1, 255, 256, 4095, 4096, 70_000]) {
    const body = Buffer.alloc(length, "äbc");
    const encoded = gzipBuffer(body);
    assert.deepEqual(gunzipSync(encoded), body);
    assert.equal(encoded.length < length, length >= 4096);
  }
});
