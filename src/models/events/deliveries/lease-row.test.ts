import assert from "node:assert/strict";
import { test } from "node:test";
import { readLease } from "./lease-row.ts";

test("readLease() reads each kind of row, and those of earlier releases", () => {
  const sequence = [1, 1, 0, 0, 0, 0];
  const cancelled = [...sequence, 2, ...Buffer.from('{"id":"d","key":"ann"}')];
  for (const [bytes, lease] of [
    [sequence, { kind: "in work", sequence: 257 }],
    [[...sequence, 1], { kind: "sent", sequence: 257 }],
    [[...sequence, 0, ...Buffer.from("é")], { kind: "in work", sequence: 257, memberId: "é" }],
    [[...sequence, 1, ...Buffer.from("me")], { kind: "sent", sequence: 257, memberId: "me" }],
    [cancelled, { kind: "cancelled", id: "d", key: "ann" }],
  ] as const) {
    assert.deepEqual(readLease(Uint8Array.from(bytes)), lease);
  }
});
