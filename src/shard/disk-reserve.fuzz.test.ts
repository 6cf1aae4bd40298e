import assert from "node:assert/strict";
import { test } from "node:test";
import { seeds } from "../../test/support/torture.ts";
import {
  KiB,
  TestDisk,
  isDiskFullError,
  putSizedRow,
  advanceAndSettle,
} from "../../test/support/full-disk.ts";
import { SeededRandom } from "../ports/seeded-random.ts";
import type { Snapshot } from "../store/base-tree.ts";

test("DiskReserve: whatever is written and deleted, the disk never runs out", async () => {
  for (const seed of seeds(20)) {
    const random = new SeededRandom(seed);
    const disk = new TestDisk();
    let parts = await disk.open();
    const rows = new Map<string, number>();
    const readers: Snapshot[] = [];
    for (let step = 0; step < 1500; step++) {
      const key = `k${random.below(400)}`;
      const size = 1 + random.below(12 * KiB);
      const dice = random.below(100);
      if (dice < 70) {
        const stored = await putSizedRow(parts, key, size).then(() => true, isDiskFullError);
        if (stored && parts.shard.durable.get(key)?.length === size) rows.set(key, size);
      } else if (dice < 72) {
        readers.push(parts.shard.snapshot());
      } else if (dice < 74) {
        readers.splice(0, 2).forEach((reader) => reader.release());
      } else if (dice < 98) {
        await parts.shard.execute((tx) => tx.delete(key));
        rows.delete(key);
      } else if (dice === 98) {
        await advanceAndSettle(parts, 250);
      } else {
        readers.splice(0).forEach((reader) => reader.release());
        await parts.shard.close();
        parts = await disk.open({}, parts.clock);
      }
      assert.ok((await disk.freeBytes()) > 0, `seed ${seed}, step ${step}`);
    }
    const found = Array.from(parts.shard.durable.range("", undefined), ([key, value]) => {
      return [key, value.length] as const;
    });
    assert.deepEqual(new Map(found), rows, `seed ${seed}`);
  }
});
