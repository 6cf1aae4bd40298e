/** Tests the exact bytes of each key encoding, including boundary values. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  joinKey,
  keyAfterPrefix,
  encodeKeyBytes,
  keyFromBytes,
  encodeKeyText,
  keyToBytes,
  encodeKeyU16,
  encodeKeyU32,
  encodeKeyU48,
  KEY_U48_MAX,
  encodeKeyU8,
  readKeyBytes,
  readKeyText,
  readKeyU16,
  readKeyU32,
  readKeyU48,
} from "./key.ts";
import type { Key } from "./key.ts";

const hex = (key: Key): string => keyToBytes(key).toString("hex");

const encodings: readonly (readonly [name: string, key: Key, bytes: string])[] = [
  ["encodeKeyU8 0", encodeKeyU8(0), "00"],
  ["encodeKeyU8 255", encodeKeyU8(255), "ff"],
  ["encodeKeyU16 258", encodeKeyU16(258), "0102"],
  ["encodeKeyU16 largest", encodeKeyU16(0xffff), "ffff"],
  ["encodeKeyU32 1", encodeKeyU32(1), "00000001"],
  ["encodeKeyU32 largest", encodeKeyU32(0xffffffff), "ffffffff"],
  ["encodeKeyU48 0", encodeKeyU48(0), "000000000000"],
  ["encodeKeyU48 2^32", encodeKeyU48(2 ** 32), "000100000000"],
  ["encodeKeyU48 a time in ms", encodeKeyU48(1_700_000_000_000), "018bcfe56800"],
  ["encodeKeyU48 largest", encodeKeyU48(KEY_U48_MAX), "ffffffffffff"],
  ["encodeKeyText empty", encodeKeyText(""), "0001"],
  ["encodeKeyText a", encodeKeyText("a"), "610001"],
  ["encodeKeyText umlaut", encodeKeyText("ü"), "c3bc0001"],
  ["keyBytes with a zero", encodeKeyBytes("a\x00b"), "6100ff620001"],
  ["keyBytes that looks like an end", encodeKeyBytes("\x00\x01"), "00ff010001"],
];

for (const [name, key, bytes] of encodings) {
  test(`${name} is ${bytes}`, () => assert.equal(hex(key), bytes));
}

test("readKey…() decode the part at a position and return where the next part starts", () => {
  const key =
    encodeKeyU8(7) +
    encodeKeyText("tópic") +
    encodeKeyU16(300) +
    encodeKeyBytes("\x00\xff") +
    encodeKeyU48(2 ** 40);
  const topic = readKeyText(key, 1);
  assert.equal(topic.text, "tópic");
  assert.equal(readKeyU16(key, topic.next), 300);
  const bytes = readKeyBytes(key, topic.next + 2);
  assert.equal(bytes.bytes, "\x00\xff");
  assert.equal(readKeyU48(key, bytes.next), 2 ** 40);
  assert.equal(readKeyU32(encodeKeyU32(0x80000000), 0), 0x80000000);
});

for (const key of ["", "abc", "abc\x00", "abc\x00\xff"]) {
  test(`readKeyBytes() refuses a part without an end: ${JSON.stringify(key)}`, () => {
    assert.throws(() => readKeyBytes(key, 0), /ended by 00 01/);
  });
}

const afterPrefixes: readonly (readonly [prefix: Key, after: Key | undefined])[] = [
  ["a", "b"],
  ["a\xff", "b"],
  ["\x00", "\x01"],
  ["a\xfe\xff\xff", "a\xff"],
  ["\xff\xff", undefined],
  ["", undefined],
];

for (const [prefix, after] of afterPrefixes) {
  test(`keyAfterPrefix() of ${hex(prefix) || "nothing"}`, () => {
    assert.equal(keyAfterPrefix(prefix), after);
  });
}

test("keyFromBytes() reads a part of a larger buffer", () => {
  assert.equal(keyFromBytes(new Uint8Array([1, 0, 255, 9]).subarray(1, 3)), "\x00\xff");
});

test("joinKey() concatenates short and long keys", () => {
  for (const rest of ["", "a", "\x00\xff", "b".repeat(29), "c".repeat(30), "long ".repeat(40)]) {
    assert.equal(joinKey("K\x01\xfe", rest), `K\x01\xfe${rest}`);
  }
});
