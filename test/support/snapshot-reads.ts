/** Counts the range reads in a shard's snapshots, as a measure of cost that needs no clock. */
import type { TestContext } from "node:test";
import type { Shard } from "../../src/shard/shard.ts";

/** `onRow` is called for each row that is read. */
export function countSnapshotReads(
  t: TestContext,
  shard: Shard,
  onRow = (): void => {},
): { readonly seeks: number } {
  const reads = { seeks: 0 };
  const open = shard.snapshot.bind(shard);
  t.mock.method(shard, "snapshot", (...options: Parameters<typeof open>) => {
    const snapshot = open(...options);
    const range = snapshot.range.bind(snapshot);
    snapshot.range = function* (...bounds) {
      reads.seeks++;
      for (const row of range(...bounds)) {
        onRow();
        yield row;
      }
    };
    return snapshot;
  });
  return reads;
}
