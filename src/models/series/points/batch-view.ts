/** A view of recently written batches alone, which ignores all other stored points. */
import { PolicyTimeWindowCache } from "./window-stats.ts";
import type { Snapshot } from "../../../store/base-tree.ts";
import { DropMarkerRegistry } from "./drop-markers.ts";
import { HeadBuffer } from "./head-buffer.ts";
import type { SeriesReadView } from "../columns/series-scan.ts";
import { SeriesStorageReadView } from "./view.ts";
import type { WriteBatch } from "../lines/write-batch.ts";

/** An empty snapshot, since all points come from the batches. */
const emptySnapshot: Snapshot = { get: () => undefined, range: () => [], release: () => {} };

/** Returns a view of the batches' points. For equal times, newer values override older ones. */
export function createViewOverWriteBatches(batches: readonly WriteBatch[]): SeriesReadView {
  const head = new HeadBuffer(0);
  for (const batch of batches) head.append(batch);
  head.durableRows = head.rowCount;
  return new SeriesStorageReadView(emptySnapshot, {
    heads: [head],
    drops: new DropMarkerRegistry(),
    stored: new PolicyTimeWindowCache(),
  });
}
