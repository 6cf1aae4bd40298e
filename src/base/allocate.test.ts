import assert from "node:assert/strict";
import { test } from "node:test";
import { allocateBuffer } from "./allocate.ts";

test("allocateBuffer() returns aligned, non-overlapping buffers of the requested size", () => {
  const sizes = Array.from({ length: 250 }, (_, at) => (at * 997) % 20_000);
  const buffers = sizes.map((size, at) => allocateBuffer(size).fill(at));
  for (const [at, buffer] of buffers.entries()) {
    assert.deepEqual(buffer, Buffer.alloc(sizes[at] ?? 0, at));
    assert.equal(buffer.byteOffset % 8, 0);
  }
});
