import assert from "node:assert/strict";
import { test } from "node:test";
import { freeBuffer } from "./free-buffer.ts";

test("freeBuffer() detaches a large buffer, and leaves Node's pool alone", () => {
  const [large, small, neighbour] = [Buffer.alloc(1 << 20), Buffer.from("a"), Buffer.from("b")];
  for (const buffer of [large, large, small]) freeBuffer(buffer);
  assert.deepEqual([large.length, String(neighbour)], [0, "b"]);
});
