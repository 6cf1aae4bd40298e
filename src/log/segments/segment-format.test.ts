import assert from "node:assert/strict";
import { test } from "node:test";
import { epoch } from "../../base/ids.ts";
import {
  decodeWriteHeader,
  decodeSegmentHeader,
  encodeWriteHeader,
  encodeSegmentHeader,
  findWriteHeader,
  writeHeaderBytes,
  parseSegmentName,
  segmentName,
} from "./segment-format.ts";

const salt = Buffer.from("0102030405060708", "hex");
const before = { index: 0xabcd, chain: 0xdeadbeef, time: 1_700_000_000_123, epoch: epoch(9) };
const mark = { durableIndex: 5, firstIndex: 7, byteLength: 300, chain: 0xcafe };

test("parseSegmentName() inverts segmentName() and rejects other names", () => {
  assert.equal(segmentName(0x493e1), "00000000000493e1.segment");
  assert.equal(parseSegmentName("00000000000493e1.segment"), 0x493e1);
  for (const name of ["LOCK", "1.log", "00000000000493e1.log.old", "0000000000000000.log"]) {
    assert.equal(parseSegmentName(name), undefined);
  }
});

test("encodeSegmentHeader() writes the documented bytes, decodeSegmentHeader() reads them", () => {
  const bytes = encodeSegmentHeader({ salt, before, hasEnd: true });
  assert.equal(bytes.length, 64);
  assert.equal(bytes.subarray(0, 8).toString(), "CRNSLOG1");
  const fields = ["01000000", "0102030405060708", "ceab000000000000", "7b68e5cf8b010000"];
  const rest = ["09000000", "efbeadde", "01", "00".repeat(15)];
  assert.equal(bytes.subarray(12).toString("hex"), [...fields, ...rest].join(""));
  assert.deepEqual(decodeSegmentHeader(bytes), { salt, before, hasEnd: true });
});

test("decodeSegmentHeader() finds every flipped bit", () => {
  const bytes = encodeSegmentHeader({ salt, before, hasEnd: false });
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const flipped = Buffer.from(bytes);
    flipped.writeUInt8(flipped.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
    assert.equal(typeof decodeSegmentHeader(flipped), "string", `bit ${bit}`);
  }
});

test("decodeWriteHeader() accepts a mark only at its own offset and with its own salt", () => {
  const bytes = encodeWriteHeader({ offset: 4096, mark }, salt);
  assert.equal(bytes.subarray(4).toString("hex").slice(0, 8), "ffffffff");
  assert.deepEqual(decodeWriteHeader(bytes, 0, { offset: 4096, salt }), mark);
  assert.equal(decodeWriteHeader(bytes, 0, { offset: 4097, salt }), undefined);
  assert.equal(decodeWriteHeader(bytes, 0, { offset: 4096, salt: Buffer.alloc(8) }), undefined);
  assert.equal(
    decodeWriteHeader(bytes.subarray(0, writeHeaderBytes - 1), 0, { offset: 4096, salt }),
    undefined,
  );
});

test("decodeWriteHeader() finds every flipped bit", () => {
  const bytes = encodeWriteHeader({ offset: 4096, mark }, salt);
  for (let bit = 0; bit < bytes.length * 8; bit++) {
    const flipped = Buffer.from(bytes);
    flipped.writeUInt8(flipped.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
    assert.equal(decodeWriteHeader(flipped, 0, { offset: 4096, salt }), undefined, `bit ${bit}`);
  }
});

test("findWriteHeader() finds marks among bytes that resemble them", () => {
  const noise = Buffer.alloc(50, 0xff);
  const copied = encodeWriteHeader({ offset: 77, mark }, salt);
  const real = encodeWriteHeader({ offset: 1000 + noise.length + writeHeaderBytes, mark }, salt);
  const bytes = Buffer.concat([noise, copied, real, noise]);
  const found = findWriteHeader(bytes, 0, { start: 1000, salt });
  assert.deepEqual(found, { offset: 1082, mark });
  assert.equal(findWriteHeader(bytes, 83, { start: 1000, salt }), undefined);
});
