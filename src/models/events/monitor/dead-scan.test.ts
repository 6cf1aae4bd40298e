import assert from "node:assert/strict";
import { test } from "node:test";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import type { Group } from "../groups/group.ts";
import { SCAN_TOMBSTONES_MAX } from "../../../store/tombstone-limited-scan.ts";
import { deadLetterIndexEntryKey, putDeadLetter } from "../groups/dead-index.ts";
import { DeadLetterScan, scanDeadLetterSlice } from "./dead-scan.ts";
import type { DeadLetterMatch } from "./dead-scan.ts";

for (const reverse of [false, true]) {
  test(`slices end among deleted letters, and keep the order (reverse: ${reverse})`, async () => {
    const { shard, model } = await EventsShard.open({});
    const groups = await shard.execute((tx) => {
      const topic = model.catalog.ensure(tx, "t");
      return ["a", "b"].map((name) => model.groups.ensure(tx, topic, { name, ephemeral: false }));
    });
    const kept: number[] = [];
    await shard.execute((tx) => {
      for (let offset = 0; offset < 3 * SCAN_TOMBSTONES_MAX; offset++) {
        const group = groups[offset % 2] ?? assert.fail();
        const place = { deadAt: offset >> 1, partition: 0, offset };
        tx.delete(deadLetterIndexEntryKey(group, place));
        if (offset % 701 !== 0) continue;
        const failed = {
          ...place,
          due: 1,
          createdAt: 1,
          failures: 1,
          error: "",
          event: Buffer.of(),
        };
        putDeadLetter(tx, group, { ...place, failed });
        kept.push(offset);
      }
    });
    const filter = { error: undefined, pattern: undefined, matches: undefined };
    const query = { ...filter, groups, from: 0, to: Infinity, reverse };
    const found: number[] = [];
    const take = ({ offset }: DeadLetterMatch) => found.push(offset) > 0;
    let slice = scanDeadLetterSlice(shard.tip, query, { cursor: undefined, take });
    let slices = 1;
    for (; !slice.isOver; slices++)
      slice = scanDeadLetterSlice(shard.tip, query, { cursor: slice.next, take });
    assert.deepEqual(found, reverse ? kept.toReversed() : kept);
    assert.ok(slices >= 3 && slices <= 5, `${slices} slices`);
  });
}

async function openWithGroups(count: number) {
  const { shard, model } = await EventsShard.open({});
  const groups = await shard.execute((tx) => {
    return Array.from({ length: count }, (_, at) => {
      const topic = model.catalog.ensure(tx, `t${at}`);
      return model.groups.ensure(tx, topic, { name: "g", ephemeral: false });
    });
  });
  const put = (letters: (readonly [Group | undefined, deadAt: number])[]) =>
    shard.execute((tx) => {
      for (const [group, deadAt] of letters) {
        const place = { deadAt, partition: 0, offset: deadAt };
        const failed = {
          ...place,
          due: 1,
          createdAt: 1,
          failures: 1,
          error: "",
          event: Buffer.of(),
        };
        putDeadLetter(tx, group ?? assert.fail(), { ...place, failed });
      }
    });
  const filter = { error: undefined, pattern: undefined, matches: undefined };
  return { shard, groups, put, query: { ...filter, groups, from: 0, to: Infinity } };
}

for (const reverse of [false, true]) {
  test(`no step of a scan reads all of many groups (reverse: ${reverse})`, async (t) => {
    const { shard, groups, put, query } = await openWithGroups(700);
    const letters = groups.flatMap((group, at) => {
      return [(at * 7) % 500, 500 + ((at * 13) % 500)].map((deadAt) => [group, deadAt] as const);
    });
    await put(letters);
    const { tip } = shard;
    const { mock } = t.mock.method(tip, "range");
    let most = 0;
    const endStep = () => {
      most = Math.max(most, mock.callCount());
      mock.resetCalls();
    };
    const scan = new DeadLetterScan({ ...query, reverse }, { cursor: undefined, startedAt: 1000 });
    for (const _ of scan.prepare(() => tip)) endStep();
    const found: number[][] = [];
    const take = ({ offset, group }: DeadLetterMatch) => found.push([offset, group.id]) > 0;
    while (!scan.readSlice(tip, take).isOver) endStep();
    const expected = letters
      .toSorted(([a, x], [b, y]) => x - y || a.id - b.id)
      .map(([group, deadAt]) => [deadAt, group.id]);
    assert.deepEqual(found, reverse ? expected.toReversed() : expected);
    assert.ok(most > 0 && most < 300, `${most} groups in one step`);
  });

  test(`a scan keeps its order when letters die meanwhile (reverse: ${reverse})`, async () => {
    const { shard, groups, put, query } = await openWithGroups(3);
    const [a, b, c] = groups;
    await put([
      [a, 1],
      [b, 2],
    ]);
    const scan = new DeadLetterScan({ ...query, reverse }, { cursor: undefined, startedAt: 2 });
    for (const _ of scan.prepare(() => shard.tip));
    await put([
      [c, 3],
      [a, 4],
    ]);
    const found: number[] = [];
    const take = ({ offset }: DeadLetterMatch) => found.push(offset) > 0;
    const { next: cursor } = scan.readSlice(shard.tip, take);
    assert.equal(scan.isOutdated, !reverse);
    scanDeadLetterSlice(shard.tip, { ...query, reverse }, { cursor, take });
    assert.deepEqual(found, reverse ? [2, 1] : [1, 2, 3, 4]);
  });
}
