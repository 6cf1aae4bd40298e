import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReadView, Row } from "../../../store/base-tree.ts";
import { BlockReadAhead } from "./block-read-ahead.ts";
import { encodeBlock } from "./block.ts";
import { fieldTypeCodes } from "../columns/field-type.ts";
import { blockKeyInWindow, readBlockKey, windowBlocksPrefix } from "../catalog/rows.ts";

const at = { policyId: 1, startHour: 0 };
// encodeBlock() reuses its buffer, and other test files may share this process.
const bytes = Buffer.from(
  encodeBlock({
    offsets: Float64Array.of(5),
    columns: [[1, { type: fieldTypeCodes.float, values: Float64Array.of(2), present: undefined }]],
    start: 0,
    end: 1,
  }),
);

/** Creates a store with the given number of blocks per series, which counts its lookups. */
function storeOf(blocks: ReadonlyMap<number, number>): ReadView & { looks: number } {
  const rows: Row[] = [];
  for (const [seriesId, count] of blocks) {
    for (let first = 0; first < count; first++) {
      const key = blockKeyInWindow(windowBlocksPrefix(at), {
        seriesId,
        span: 0,
        first,
        sequence: 1,
      });
      rows.push([key, bytes]);
    }
  }
  return {
    looks: 0,
    get: () => undefined,
    range(start, end, { limit = Infinity } = {}) {
      this.looks++;
      const found = rows.filter(([key]) => key >= start && (end === undefined || key < end));
      return found.slice(0, limit);
    },
  };
}

test("BlockReadAhead returns all blocks of series with ascending ids in few lookups", () => {
  const stored = new Map(Array.from({ length: 5000 }, (_, id) => [id + 1, (id % 3) + 1]));
  const store = storeOf(stored);
  const ahead = new BlockReadAhead(store, at);
  let told = 0;
  for (let id = 1; id <= 6000; id += id % 7 === 0 ? 2 : 1) {
    const blocks = ahead.blocksOf(id);
    if (blocks === undefined) continue;
    told++;
    assert.equal(blocks.length, stored.get(id) ?? 0, `series ${id}`);
  }
  assert.ok(told > 5000, `told ${told}`);
  assert.ok(store.looks < 50, `${store.looks} looks`);
});

const useless: readonly (readonly [string, number, (place: number) => number])[] = [
  ["ids in any order", 1, (place) => ((place * 37) % 100) + 1],
  ["series of many blocks", 50, (place) => place + 1],
];

for (const [name, blocks, idAt] of useless) {
  test(`BlockReadAhead falls back to individual lookups for ${name}`, () => {
    const store = storeOf(new Map(Array.from({ length: 100 }, (_, id) => [id + 1, blocks])));
    const ahead = new BlockReadAhead(store, at);
    for (let place = 0; place < 100; place++) ahead.blocksOf(idAt(place));
    assert.ok(store.looks <= 1, `${store.looks} looks`);
  });
}

test("BlockReadAhead stops when it mostly reads large blocks of other series", () => {
  const store = storeOf(new Map(Array.from({ length: 1000 }, (_, id) => [id + 1, 1])));
  const large = Buffer.alloc(2000);
  const range: ReadView["range"] = (...args) => {
    return Array.from(store.range(...args), ([key]) => [
      key,
      readBlockKey(key).seriesId % 10 === 0 ? bytes : large,
    ]);
  };
  const ahead = new BlockReadAhead({ ...store, range }, at);
  for (let id = 10; id <= 1000; id += 10) ahead.blocksOf(id);
  assert.equal(store.looks, 1);
});
