/** Builds batches that are large enough to be stored in time slices. */
import type { BatchInput } from "../../src/engine/events/results-api.ts";

export const LARGE_BATCH_CHILDREN = 1600;

/** The children are `<id>-0`, `<id>-1`, … of the topic "t", followed by those named in `moreIds`. */
export function largeBatch(id: string, ...moreIds: string[]): BatchInput {
  const own = Array.from({ length: LARGE_BATCH_CHILDREN }, (_, n) => `${id}-${n}`);
  const children = [...own, ...moreIds].map((each) => ({ topic: "t", id: each, payload: "x" }));
  return { id, children, join: { topic: "joins", id, payload: "x" } };
}
