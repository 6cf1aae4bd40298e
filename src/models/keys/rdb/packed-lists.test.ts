import assert from "node:assert/strict";
import { test } from "node:test";
import { listpackEntries, ziplistEntries } from "./packed-lists.ts";

test("ziplistEntries() reads the small hashes of older versions, and refuses wrong ones", () => {
  const entries = [
    [0, 1, 0x61],
    [3, 0xf6],
    [2, 0xfe, 0x80],
    [3, 0xc0, 0x2c, 0x01],
    [4, 0xf0, 0xff, 0xff, 0xff],
    [0xfe, 5, 0, 0, 0, 0x40, 2, 0x62, 0x63],
  ];
  const ziplist = Buffer.from([...Array<number>(10).fill(0), ...entries.flat(), 0xff]);
  assert.deepEqual([...ziplistEntries(ziplist)].map(String), ["a", "5", "-128", "300", "-1", "bc"]);
  assert.throws(() => [...ziplistEntries(ziplist.subarray(0, 15))], /a packed list is wrong/);
});

test("listpackEntries() reads numbers and texts of all sizes", () => {
  const long = "x".repeat(5000);
  const text = Buffer.from([0xf0, 0x88, 0x13, 0, 0, ...Buffer.from(long), 0xa7, 0x0d]);
  const numbers = [5, 1, 0xdf, 0xff, 2, 0xf3, 0xff, 0xff, 0xff, 0x7f, 5, 0x81, 0x61, 2];
  const listpack = Buffer.from([0, 0, 0, 0, 5, 0, ...numbers, ...text, 0xff]);
  const entries = [...listpackEntries(listpack)];
  assert.deepEqual(entries.map(String), ["5", "-1", "2147483647", "a", long]);
  assert.throws(() => [...listpackEntries(listpack.subarray(0, 30))], /a packed list is wrong/);
});

test("listpackEntries() reads both forms of the length after an entry of 16,383 bytes", () => {
  const long = "x".repeat(16_378);
  for (const behind of [
    [0, 0xff, 0xff],
    [0x7f, 0xff],
  ]) {
    const entry = [0xf0, 0xfa, 0x3f, 0, 0, ...Buffer.from(long), ...behind];
    const listpack = Buffer.from([0, 0, 0, 0, 2, 0, ...entry, 5, 1, 0xff]);
    assert.deepEqual([...listpackEntries(listpack)].map(String), [long, "5"]);
  }
});
