import assert from "node:assert/strict";
import { test } from "node:test";
import { OffsetMap } from "./offset-map.ts";

test("OffsetMap keeps offsets apart, within a chunk and across chunks", () => {
  const map = new OffsetMap<number>();
  const offsets = [0, 1, 2 ** 20 - 1, 2 ** 20, 2 ** 32, 2 ** 48 - 1];
  for (const [k, offset] of offsets.entries()) map.set(offset, k);
  for (const offset of [1, 2 ** 20, 7]) map.delete(offset);
  const values = () => offsets.map((offset) => map.get(offset) ?? "-").join("");
  assert.equal(values(), "0-2-45");
  map.clear();
  assert.equal(values(), "------");
});
