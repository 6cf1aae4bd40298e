/**
 * Points of one series with the same time are merged field by field, unless the later point has the
 * replacement marker: then it hides the earlier points completely (merged-source.ts).
 *
 * The marker is stored as a field, so writes need no lookup, and chunks, blocks and the calls
 * between shards need no format of their own. Releases that do not know the marker ignore it.
 */
import type { WriteBatch } from "./write-batch.ts";

/** No field has this id, because the ids of a measurement are below MEASUREMENT_FIELDS_MAX. */
export const REPLACEMENT_MARKER_ID = 0xffff;

export function hasReplacementMarker({ fieldIds, fieldStart, rows }: WriteBatch): boolean {
  return fieldIds.subarray(0, fieldStart[rows]).includes(REPLACEMENT_MARKER_ID);
}
