import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeKeyU32 } from "../../../base/key.ts";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { ROWS_PER_STEP, SteppedRowReader } from "./stepped-row-reader.ts";

for (const [count, bytes, pauses] of [
  [10, 1, 0],
  [2.5 * ROWS_PER_STEP, 1, 2],
  [10, 1024 * 1024, 5],
] as const) {
  test(`forEach() visits ${count} rows of ${bytes} bytes once, with ${pauses} pauses`, () => {
    const value = Buffer.alloc(bytes);
    const rows = Array.from({ length: count }, (_, n): Row => [`b${encodeKeyU32(n)}`, value]);
    const all: Row[] = [["a", value], ...rows, ["c", value]];
    const range = (from: string, end: string) => all.filter(([key]) => key >= from && key < end);
    const reader = new SteppedRowReader(() => ({ range }) as unknown as ReadView);
    const visited: string[] = [];
    assert.equal([...reader.forEach("b", ([key]) => visited.push(key))].length, pauses);
    assert.deepEqual(
      visited,
      rows.map(([key]) => key),
    );
  });
}
