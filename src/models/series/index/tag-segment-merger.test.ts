import assert from "node:assert/strict";
import { test } from "node:test";
import { groupTagEntries } from "../../../../test/support/tag-entries.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import type { Shard } from "../../../shard/shard.ts";
import { tagSegmentsPrefix } from "./index-rows.ts";
import { readTagEntries } from "./tag-entries.ts";
import { emptySeriesIds } from "./series-ids.ts";
import { TagSegmentMerger } from "./tag-segment-merger.ts";
import { readTagSegments, TagSegmentWriter } from "./tag-segment.ts";

const prefix = tagSegmentsPrefix(1, "host");

function openMerger(): TagSegmentMerger {
  let number = 1000;
  return new TagSegmentMerger({ nextSegment: () => number++, onPurged: () => assert.fail() });
}

/** Writes a segment with the given number of values, each of which has one series. */
function addRun(shard: Shard, merger: TagSegmentMerger, first: number, count = 3000): void {
  shard.run((tx) => {
    const run = new TagSegmentWriter(`${prefix}\0\0\0${String.fromCharCode(first % 251)}`, "");
    const ids = Array.from({ length: count }, (_, i) => first + i * 97);
    for (const id of ids) run.add(tx, String(id).padStart(9), id);
    run.finish(tx);
    merger.onSegment(prefix);
  });
}

function idsOf(shard: Shard): number[] {
  const segments = readTagSegments(shard.tip, prefix);
  const source = { segments, deletedIds: emptySeriesIds, decode: String };
  return groupTagEntries(readTagEntries(shard.tip, source)).flatMap(([, ids]) => ids);
}

test("TagSegmentMerger merges eight segments into one over several operations", async () => {
  const { shard } = await openTestShard({ memtableBytesMax: 2 ** 26 });
  const merger = openMerger();
  for (let first = 1; first <= 8; first++) {
    assert.ok(!merger.isDue);
    addRun(shard, merger, first);
  }
  const before = idsOf(shard);
  assert.equal(before.length, 24_000);
  let steps = 0;
  for (; merger.isDue; steps++) {
    shard.run((tx) => merger.step(tx));
    assert.deepEqual(idsOf(shard), before);
  }
  assert.ok(steps > 3, `${steps} steps`);
  assert.equal(readTagSegments(shard.tip, prefix).length, 1);
});

test("TagSegmentMerger removes the leftovers of an interrupted merge", async () => {
  const { shard } = await openTestShard({ memtableBytesMax: 2 ** 26 });
  const first = openMerger();
  for (let run = 1; run <= 8; run++) addRun(shard, first, run);
  shard.run((tx) => first.step(tx));
  const before = idsOf(shard);
  const merger = openMerger();
  for (let run = 9; run <= 16; run++) addRun(shard, merger, run, 1);
  while (merger.isDue) shard.run((tx) => merger.step(tx));
  assert.equal(idsOf(shard).length, before.length + 8);
  assert.equal([...shard.tip.range("Si\x03", "Si\x04")].length, 1);
  const blocks = [...shard.tip.range("Si\x04", "Si\x05")].length;
  for (const [key] of shard.tip.range("Si\x04", "Si\x05")) assert.ok(key.includes("host"));
  assert.ok(blocks < 50, `${blocks} blocks`);
});

test("TagSegmentMerger abandons a merge whose segments were deleted", async () => {
  const { shard } = await openTestShard({ memtableBytesMax: 2 ** 26 });
  const merger = openMerger();
  for (let run = 1; run <= 8; run++) addRun(shard, merger, run);
  shard.run((tx) => merger.step(tx));
  shard.run((tx) => tx.deleteRange("Si", "Sj"));
  while (merger.isDue) shard.run((tx) => merger.step(tx));
  assert.deepEqual([...shard.tip.range("Si", "Sj")], []);
});
