import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { rounds, testSeed } from "../../../../test/support/torture.ts";
import { isCronosError } from "../../../base/errors.ts";
import { listpackEntries, ziplistEntries, zipmapEntries } from "./packed-lists.ts";
import { decompressLzf } from "./rdb-input.ts";

/** Texts whose length, alone or with its header, is at a boundary of a format. */
const texts = fc.array(
  fc
    .tuple(fc.constantFrom(7, 64, 128, 254, 4096, 16_384), fc.nat(7), fc.nat(255))
    .map(([boundary, less, byte]) => Buffer.alloc(boundary - less, byte)),
  { maxLength: 6 },
);

function u32(value: number): number[] {
  return [0, 8, 16, 24].map((shift) => (value >>> shift) & 0xff);
}

function listpack(values: readonly Buffer[]): Buffer[] {
  return values.flatMap((value) => {
    const { length } = value;
    const short = length < 64 ? [0x80 | length] : [0xe0 | (length >> 8), length];
    const head = Buffer.from(length < 4096 ? short : [0xf0, ...u32(length)]);
    const size = head.length + length;
    const middle = size < 16_383 ? [size >> 7] : [size >> 14, (size >> 7) | 0x80];
    return [head, value, Buffer.from(size < 128 ? [size] : [...middle, size | 0x80])];
  });
}

function ziplist(values: readonly Buffer[]): Buffer[] {
  let before = 0;
  return values.flatMap((value) => {
    const { length } = value;
    const short = length < 64 ? [length] : [0x40 | (length >> 8), length];
    const own = length < 16_384 ? short : [0x80, ...u32(length).toReversed()];
    const head = Buffer.from([...(before < 254 ? [before] : [0xfe, ...u32(before)]), ...own]);
    before = head.length + length;
    return [head, value];
  });
}

function zipmap(values: readonly Buffer[]): Buffer[] {
  return values.flatMap((value, at) => {
    const head = value.length < 254 ? [value.length] : [0xfe, ...u32(value.length)];
    if (at % 2 === 0) return [Buffer.from(head), value];
    return [Buffer.from([...head, at - 1]), value, Buffer.alloc(at - 1, 0xff)];
  });
}

const formats = [
  { headBytes: 6, write: listpack, read: listpackEntries },
  { headBytes: 10, write: ziplist, read: ziplistEntries },
  { headBytes: 1, write: zipmap, read: zipmapEntries },
].map((format) => ({ ...format, read: (bytes: Buffer) => [...format.read(bytes)] }));

test("packed lists are read at every boundary of their lengths, and refused when cut", () => {
  const property = fc.property(texts, fc.nat(), (values, cut) => {
    for (const { headBytes, write, read } of formats) {
      const bytes = Buffer.concat([Buffer.alloc(headBytes), ...write(values), Buffer.of(0xff)]);
      assert.deepEqual(read(bytes), values);
      assert.throws(() => read(bytes.subarray(0, cut % bytes.length)), /a packed list is wrong/);
    }
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(200, 20_000) });
});

test("any bytes give a value or INVALID_ARGUMENT", () => {
  const property = fc.property(fc.uint8Array({ maxLength: 40 }), fc.nat(), (given, size) => {
    const lzf = (bytes: Buffer) => assert.equal(decompressLzf(bytes, size).length, size);
    for (const read of [...formats.map((format) => format.read), lzf]) {
      try {
        read(Buffer.from([...given, 0xff]));
      } catch (error) {
        assert.ok(isCronosError(error, "INVALID_ARGUMENT"), String(error));
      }
    }
  });
  fc.assert(property, { seed: testSeed, numRuns: rounds(300, 50_000) });
});
