import assert from "node:assert/strict";
import { test } from "node:test";
import { hasCode } from "../../../../test/support/test-shard.ts";
import type { Column } from "./column.ts";
import { decodeColumn, encodeColumn } from "./column-codec.ts";
import { SeriesByteReader, SeriesByteWriter } from "./series-bytes.ts";

const present = Uint8Array.of(1, 0, 1, 1, 0);
const columns: readonly Column[] = [
  { type: 1, values: Float64Array.of(1.5, 0, -0, 3, 0), present },
  { type: 2, values: Float64Array.of(1, 0, 9, 3, 0), present },
  { type: 2, values: BigInt64Array.of(1n, 0n, 2n ** 62n, -3n, 0n), present },
  { type: 3, values: ["a", "", "ü", "a", ""], present },
  { type: 4, values: Uint8Array.of(1, 0, 0, 1, 0), present },
];

test("decodeColumn() restores a column of each type, including missing values", () => {
  for (const column of columns) {
    const writer = new SeriesByteWriter();
    const { kind, count } = encodeColumn(writer, column, { start: 0, end: 5 });
    assert.equal(count, 3);
    const reader = new SeriesByteReader(writer.written());
    const stored = { type: column.type, kind, count, points: 5 };
    assert.deepEqual(decodeColumn(reader, stored), column);
    const wrong = new SeriesByteReader(writer.written());
    assert.throws(() => decodeColumn(wrong, { ...stored, count: 2 }), hasCode("CORRUPTION"));
  }
});

test("encodeColumn() omits the presence flags if every row has a value", () => {
  for (const column of columns) {
    const writer = new SeriesByteWriter();
    const { kind, count } = encodeColumn(writer, column, { start: 2, end: 4 });
    const reader = new SeriesByteReader(writer.written());
    const decoded = decodeColumn(reader, { type: column.type, kind, count, points: 2 });
    assert.deepEqual(decoded.values, column.values.slice(2, 4));
    assert.equal(decoded.present, undefined);
  }
});

test("encodeColumn() stores a long string once, also among many different ones", () => {
  const values = Array.from({ length: 100 }, (_, i) => (i < 10 ? "x".repeat(10_000) : String(i)));
  const writer = new SeriesByteWriter();
  encodeColumn(writer, { type: 3, values, present: undefined }, { start: 0, end: 100 });
  assert.ok(writer.written().length < 11_000);
});
