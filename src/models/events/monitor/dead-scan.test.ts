import assert from "node:assert/strict";
import { test } from "node:test";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { SCAN_TOMBSTONES_MAX } from "../../../store/tombstone-limited-scan.ts";
import { deadLetterIndexEntryKey, putDeadLetter } from "../groups/dead-index.ts";
import { scanDeadLetterSlice } from "./dead-scan.ts";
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
