import assert from "node:assert/strict";
import { test } from "node:test";
import { runCountingSteps } from "../../../../test/support/count-steps.ts";
import { seriesBatch } from "../../../../test/support/series-batch.ts";
import { openTestShard } from "../../../../test/support/test-shard.ts";
import {
  decodeDropMarker,
  DropMarkerRegistry,
  encodeDropMarker,
  prepareDroppedSeries,
} from "./drop-markers.ts";
import { HeadBuffer } from "./head-buffer.ts";
import type { HeadBufferTimeWindow } from "./head-buffer.ts";

function headOf(sequence: number): {
  readonly head: HeadBuffer;
  readonly window: HeadBufferTimeWindow;
} {
  const head = new HeadBuffer(sequence);
  head.append(seriesBatch([{ seriesId: 1, time: 0n, fields: { 1: 1 } }]));
  const window = head.window(1, 0);
  assert.ok(window !== undefined);
  return { head, window };
}

test("a drop applies only to heads up to its own, also after reloading", async () => {
  const { shard } = await openTestShard();
  const drops = new DropMarkerRegistry();
  const what = { head: 5, policyIds: [1, 2] };
  shard.run((tx) => {
    drops.put(tx, { ...what, startHour: 0, seriesIds: undefined });
    drops.put(tx, { ...what, head: 3, startHour: undefined, seriesIds: Uint32Array.of(7, 9) });
    drops.put(tx, { head: 1, policyIds: [9], startHour: undefined, seriesIds: undefined });
  });
  const early = headOf(5);
  assert.ok(!drops.isWindowDurablyDropped(early.head, early.window));
  await shard.tipDurable();
  const again = new DropMarkerRegistry();
  again.load(shard.tip);
  for (const each of [drops, again]) {
    assert.ok(each.isWindowDurablyDropped(early.head, early.window));
    const late = headOf(6);
    assert.ok(!each.window(late.head, late.window));
    assert.ok(each.series(headOf(3).head, 9));
    assert.ok(!each.series(headOf(3).head, 8));
    assert.ok(!each.series(headOf(4).head, 9));
    assert.equal(each.lastHead, 5);
    assert.deepEqual(
      each.upTo(3).map(({ number }) => number),
      [2, 3],
    );
  }
  for (const drop of again.upTo(5)) shard.run((tx) => again.remove(tx, drop));
  assert.equal(again.lastHead, 0);
  drops.load(shard.tip);
  assert.equal(drops.lastHead, 0);
  await shard.close();
});

test("prepareDroppedSeries() encodes bounded parts in steps, in the usual format", () => {
  const ids = Uint32Array.from({ length: 2 ** 18 + 2 }, (_, i) => 1 + i * 200);
  const { result: parts, steps } = runCountingSteps(prepareDroppedSeries(ids));
  assert.ok(steps > 16);
  const markers = parts.map((part) => encodeDropMarker({ head: 1, policyIds: [1], ...part }));
  assert.deepEqual(
    markers.map((bytes) => decodeDropMarker(1, bytes).seriesIds),
    [ids.subarray(0, -2), ids.subarray(-2)],
  );
  const small = encodeDropMarker({ head: 1, policyIds: [3], seriesIds: Uint32Array.of(7, 9) });
  assert.deepEqual([...small], [1, 2, 2, 6, 2, 4, 14, 4]);
});
