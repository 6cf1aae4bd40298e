import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_SEQUENCE } from "./delivery-id.ts";
import {
  BYTES_PER_CRASH_MARKER,
  decodeCrashMarker,
  encodeCrashMarker,
  crashMarkerState,
} from "./crash-marker.ts";
import type { CrashMarker } from "./crash-marker.ts";

const first: CrashMarker = {
  topicId: 1,
  groupId: 2,
  moves: 3,
  partition: 4,
  sequence: 5,
  offset: 6,
  attempt: 1,
  serial: 7,
  fate: crashMarkerState.inWork,
  needs: 0,
  before: 0,
  beforeNeeds: 0,
};
const largest: CrashMarker = {
  topicId: 0xffffffff,
  groupId: 0xffffffff,
  moves: 0xffff,
  partition: 0xffff,
  sequence: NO_SEQUENCE,
  offset: 0xffffffffffff,
  attempt: 0xffffffff,
  serial: 0xffffffffffff,
  fate: crashMarkerState.postponed,
  needs: 0xffffffffffff,
  before: 0xffffffffffff,
  beforeNeeds: 0xffffffffffff,
};

function encoded(mark: CrashMarker): Buffer {
  return Buffer.from(encodeCrashMarker(mark));
}

test("decodeCrashMarker() reads what encodeCrashMarker() wrote", () => {
  for (const mark of [first, largest]) assert.deepEqual(decodeCrashMarker(encoded(mark)), mark);
});

test("decodeCrashMarker() finds no mark in zeros or in truncated bytes", () => {
  assert.equal(decodeCrashMarker(Buffer.alloc(BYTES_PER_CRASH_MARKER)), undefined);
  assert.equal(
    decodeCrashMarker(encoded(first).subarray(0, BYTES_PER_CRASH_MARKER - 1)),
    undefined,
  );
  assert.equal(decodeCrashMarker(Buffer.alloc(0)), undefined);
});

test("decodeCrashMarker() detects each flipped bit and each wrong word", () => {
  for (const mark of [first, largest]) {
    for (let bit = 0; bit < 8 * BYTES_PER_CRASH_MARKER; bit++) {
      const bytes = encoded(mark);
      bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
      assert.equal(decodeCrashMarker(bytes), undefined, `bit ${bit}`);
    }
  }
  for (let at = 0; at < BYTES_PER_CRASH_MARKER; at += 4) {
    assert.equal(
      decodeCrashMarker(encoded(first).fill("x", at, at + 4)),
      undefined,
      `word at ${at}`,
    );
  }
});
