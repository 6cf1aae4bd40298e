/** Applies the filter of a stream to a batch. A wide condition is evaluated in steps. */
import type { PointBatch } from "../../../models/series/columns/series-scan.ts";
import type { Tags } from "../../select-data-source.ts";
import type { PausableWork } from "./pacer.ts";
import type { InputColumnBinding } from "./points.ts";
import { QueryPointBatch, RowSubsetBatch } from "./points.ts";
import type { PointFilter } from "./predicate.ts";

/** The number of rows in a step, multiplied by the number of nodes in the condition. */
const EVALUATIONS_PER_STEP = 2 ** 20;

export interface StreamFilter {
  readonly binding: InputColumnBinding;
  readonly filter: PointFilter | "all";
  readonly tags: Tags;
}

export function filterRowsPerStep(conditionNodes: number): number {
  return Math.ceil(EVALUATIONS_PER_STEP / conditionNodes);
}

/** Returns the matching points, or undefined if there are none. */
export function filterBatch(
  batch: PointBatch,
  { binding, filter, tags }: StreamFilter,
): QueryPointBatch | undefined {
  const points = new QueryPointBatch(batch, binding, tags);
  return filter === "all" ? points : applyMask(batch, points, filter(points));
}

/** Works like filterBatch(). The result is still one batch, so that sums are rounded the same. */
export function* filterBatchInSteps(
  batch: PointBatch,
  { binding, filter, tags }: StreamFilter,
  rowsPerStep: number,
): PausableWork<QueryPointBatch | undefined> {
  const points = new QueryPointBatch(batch, binding, tags);
  if (filter === "all") return points;
  const mask = new Uint8Array(batch.count);
  const rows = new Uint32Array(batch.count).map((_, row) => row);
  for (let from = 0; from < batch.count; from += rowsPerStep) {
    const part = new RowSubsetBatch(batch, rows.subarray(from, from + rowsPerStep));
    mask.set(filter(new QueryPointBatch(part, binding, tags)), from);
    yield;
  }
  return applyMask(batch, points, mask);
}

function applyMask(
  batch: PointBatch,
  points: QueryPointBatch,
  mask: Uint8Array,
): QueryPointBatch | undefined {
  let count = 0;
  for (let i = 0; i < mask.length; i++) count += mask[i] ?? 0;
  if (count === mask.length) return points;
  if (count === 0) return undefined;
  const rows = new Uint32Array(count);
  for (let i = 0, at = 0; i < mask.length; i++) if (mask[i] === 1) rows[at++] = i;
  return new QueryPointBatch(new RowSubsetBatch(batch, rows), points.binding, points.tags);
}
