import assert from "node:assert/strict";
import { test } from "node:test";
import { IndexByteWriter } from "../columns/index-bytes.ts";
import type { Tag } from "./series-tags.ts";
import {
  SERIES_PER_TAG_BLOCK_MAX,
  readTagBlock,
  TagBlockReader,
  writeTagBlock,
} from "./tag-block.ts";
import type { TaggedSeries } from "./tag-block.ts";

const tagSets: readonly (readonly Tag[])[] = [
  [
    ["arch", "x64"],
    ["host", "a"],
  ],
  [
    ["arch", "x64"],
    ["host", "b"],
  ],
  [],
  [["host", "b"]],
  [
    ["arch", "x64"],
    ["host", "b"],
    ["team", "x".repeat(300)],
  ],
  [
    ["arch", "x64"],
    ["hosts", "b"],
  ],
];

test("readTagBlock reverses writeTagBlock, and blocks stay within their size limit", () => {
  const series = Array.from({ length: 150 }, (_, i): TaggedSeries => {
    return { id: 1000 + i * i, tags: tagSets[i % tagSets.length] ?? [] };
  });
  const writer = new IndexByteWriter();
  const read: TaggedSeries[] = [];
  for (let place = 0; place < series.length;) {
    const first = series[place]?.id ?? 0;
    const next = writeTagBlock(writer, series, place);
    assert.ok(next - place <= SERIES_PER_TAG_BLOCK_MAX);
    read.push(...readTagBlock(first, writer.written()));
    place = next;
  }
  assert.deepEqual(read, series);
});

test("TagBlockReader.seek moves forward to existing series", () => {
  const writer = new IndexByteWriter();
  const ids = [5, 6, 9];
  writeTagBlock(
    writer,
    ids.map((id) => ({ id, tags: [["id", `${id}`]] })),
    0,
  );
  const found = [4, 5, 6, 7, 9, 10].map((id) => {
    const block = new TagBlockReader(5, writer.written());
    return block.seek(id) && block.tags[0]?.[1] === `${id}`;
  });
  assert.deepEqual(found, [false, true, true, false, true, false]);
});
