import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_SEQUENCE } from "./delivery-id.ts";
import { WORK_MARK_BYTES, decodeWorkMark, encodeWorkMark, workMarkState } from "./work-mark.ts";
import type { WorkMark } from "./work-mark.ts";

const first: WorkMark = {
  topicId: 1,
  groupId: 2,
  moves: 3,
  partition: 4,
  sequence: 5,
  offset: 6,
  attempt: 1,
  serial: 7,
  fate: workMarkState.inWork,
  needs: 0,
  before: 0,
  beforeNeeds: 0,
};
const largest: WorkMark = {
  topicId: 0xffffffff,
  groupId: 0xffffffff,
  moves: 0xffff,
  partition: 0xffff,
  sequence: NO_SEQUENCE,
  offset: 0xffffffffffff,
  attempt: 0xffffffff,
  serial: 0xffffffffffff,
  fate: workMarkState.postponed,
  needs: 0xffffffffffff,
  before: 0xffffffffffff,
  beforeNeeds: 0xffffffffffff,
};

function encoded(mark: WorkMark): Buffer {
  return Buffer.from(encodeWorkMark(mark));
}

test("decodeWorkMark() reads what encodeWorkMark() wrote", () => {
  for (const mark of [first, largest]) assert.deepEqual(decodeWorkMark(encoded(mark)), mark);
});

test("decodeWorkMark() finds no mark in zeros or in truncated bytes", () => {
  assert.equal(decodeWorkMark(Buffer.alloc(WORK_MARK_BYTES)), undefined);
  assert.equal(decodeWorkMark(encoded(first).subarray(0, WORK_MARK_BYTES - 1)), undefined);
  assert.equal(decodeWorkMark(Buffer.alloc(0)), undefined);
});

test("decodeWorkMark() detects each flipped bit and each wrong word", () => {
  for (const mark of [first, largest]) {
    for (let bit = 0; bit < 8 * WORK_MARK_BYTES; bit++) {
      const bytes = encoded(mark);
      bytes.writeUInt8(bytes.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
      assert.equal(decodeWorkMark(bytes), undefined, `bit ${bit}`);
    }
  }
  for (let at = 0; at < WORK_MARK_BYTES; at += 4) {
    assert.equal(decodeWorkMark(encoded(first).fill("x", at, at + 4)), undefined, `word at ${at}`);
  }
});
