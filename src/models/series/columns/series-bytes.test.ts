import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../../test/support/test-shard.ts";
import { SeriesByteReader, SeriesByteWriter } from "./series-bytes.ts";

const sizes: readonly (readonly [value: number, bytes: number])[] = [
  [0, 1],
  [119, 1],
  [-120, 1],
  [120, 2],
  [-1024, 2],
  [1024, 3],
  [32_767, 3],
  [32_768, 5],
  [2 ** 30 - 1, 5],
  [-(2 ** 30), 5],
  [2 ** 30, 9],
  [Number.MAX_SAFE_INTEGER, 9],
  [Number.MIN_SAFE_INTEGER, 9],
];

test("SeriesByteWriter.integer() takes as few bytes as the integer needs", () => {
  for (const [value, bytes] of sizes) {
    const writer = new SeriesByteWriter();
    writer.integer(value);
    assert.equal(writer.written().length, bytes, `${value}`);
    assert.equal(new SeriesByteReader(writer.written()).integer(), value);
  }
});

test("SeriesByteReader.integer() returns NaN for an unsafe integer and stores it in big", () => {
  const writer = new SeriesByteWriter();
  writer.bigInteger(-(2n ** 63n));
  const reader = new SeriesByteReader(writer.written());
  assert.ok(Number.isNaN(reader.integer()));
  assert.equal(reader.big, -(2n ** 63n));
});

test("SeriesByteReader.double() round-trips every double", () => {
  for (const value of [0, -0, 0.1, -1, 5e-324, Number.MAX_VALUE, 2 ** 31]) {
    const writer = new SeriesByteWriter();
    writer.double(value);
    assert.ok(Object.is(new SeriesByteReader(writer.written()).double(), value), `${value}`);
  }
});

test("SeriesByteReader throws CORRUPTION at the end of input and for an invalid first byte", () => {
  for (const bytes of [[], [0xf0], [0xf8, 1], [0xfa, 1, 2], [0xff], [0xfc, 0]]) {
    const read = (): number => new SeriesByteReader(Uint8Array.from(bytes)).integer();
    assert.throws(read, hasCode("CORRUPTION"), `${bytes}`);
  }
  const nan = Uint8Array.from([0xfb, 0, 0, 0, 0, 0, 0, 0xf8, 0x7f]);
  assert.throws(() => new SeriesByteReader(nan).double(), hasCode("CORRUPTION"));
});
