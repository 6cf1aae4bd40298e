import assert from "node:assert/strict";
import { test } from "node:test";
import { crc16, crc16OfLatin1, hashSlotOfKey, hashSlotOfLatin1 } from "./crc16.ts";

const slot = (key: string): number => hashSlotOfKey(Buffer.from(key));

test("crc16 gives the check value of CRC16/XMODEM", () => {
  assert.equal(crc16(Buffer.from("123456789")), 0x31c3);
  assert.equal(crc16(Buffer.alloc(0)), 0);
  assert.equal(crc16OfLatin1("1\0\xff"), crc16(Buffer.from([0x31, 0, 0xff])));
});

test("hashSlotOfLatin1 agrees with hashSlotOfKey", () => {
  for (const key of ["", "\xff\0", "a{b}c", "x{{b}}y", "x{b}{c}", "x{}{b}", "x{b", "x}b{", "}{b}"])
    assert.equal(hashSlotOfLatin1(key), hashSlotOfKey(Buffer.from(key, "latin1")), key);
});

test("hashSlotOfKey hashes only the text in the first pair of braces, unless it is empty", () => {
  assert.equal(slot("a{b}c"), 3300);
  assert.equal(slot("b"), 3300);
  assert.equal(slot("{user}.following"), slot("{user}.followers"));
  assert.equal(slot("x{{b}}y"), slot("{b"));
  assert.equal(slot("x{b}{c}"), slot("b"));
  for (const whole of ["x{}{b}", "x{b", "x}b{"]) {
    assert.equal(slot(whole), crc16(Buffer.from(whole)) % 16_384);
  }
});
