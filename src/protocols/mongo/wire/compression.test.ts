import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeSnappy } from "../../../base/snappy.ts";
import {
  compressMessage,
  compressedOpcode,
  decompressMessage,
  shouldCompressReply,
} from "./compression.ts";

const OP_MSG = 2013;
const BYTES_MAX = 10_000;

function messageOf(opcode: number, ...parts: readonly Buffer[]): Buffer {
  const message = Buffer.concat([Buffer.alloc(16), ...parts]);
  message.writeInt32LE(message.length, 0);
  message.writeInt32LE(opcode, 12);
  return message;
}

function compressedOf(compressor: number, length: number, data: Buffer): Buffer {
  const prefix = Buffer.alloc(9);
  prefix.writeInt32LE(OP_MSG, 0);
  prefix.writeInt32LE(length, 4);
  prefix[8] = compressor;
  return messageOf(compressedOpcode, prefix, data);
}

const body = Buffer.from("text ".repeat(200));
const plain = messageOf(OP_MSG, body);

test("every supported compressor is read, and zlib requests get compressed replies", async () => {
  const zlib = await compressMessage(plain);
  assert.ok(zlib.length < plain.length);
  const snappy = compressedOf(1, body.length, encodeSnappy(body));
  for (const message of [zlib, snappy, compressedOf(0, body.length, body)]) {
    assert.deepEqual(await decompressMessage(message, BYTES_MAX), plain);
    assert.equal(shouldCompressReply(message), message === zlib);
  }
});

test("decompressMessage() refuses what is damaged, too long or unknown", async () => {
  const cases: readonly (readonly [Buffer, RegExp])[] = [
    [messageOf(compressedOpcode), /is truncated/],
    [compressedOf(1, body.length, body), /as 1000 bytes of Snappy/],
    [compressedOf(2, body.length, body), /as 1000 bytes of zlib/],
    [compressedOf(3, body.length, body), /Compressor 3 is unknown/],
    [compressedOf(1, BYTES_MAX, encodeSnappy(body)), /at most 10000/],
    [compressedOf(1, 1_001, encodeSnappy(body)), /has 1000 bytes: expected 1001/],
  ];
  for (const [message, text] of cases)
    await assert.rejects(decompressMessage(message, BYTES_MAX), text);
});
