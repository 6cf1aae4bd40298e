/** Reads stored points as write batches, so that they can be copied to another shard. */
import {
  HOUR_SECONDS,
  POINT_TIME_NS_MAX,
  POINT_TIME_NS_MIN,
  windowOffsetToEpochNs,
} from "../catalog/series-time.ts";
import type { PointBatch, SeriesReadView } from "../columns/series-scan.ts";
import { WriteBatchBuilder } from "../lines/batch-builder.ts";
import type { WriteBatch } from "../lines/write-batch.ts";

/** A batch ends as soon as it reaches either of these limits. */
const PIECE_ROWS = 10_000;
const PIECE_BYTES = 1024 * 1024;
const VALUE_BYTES = 16;
const SECOND_NS = 1e9;

export interface ExportRequest {
  readonly policy: { readonly id: number; readonly windowHours: number };
  readonly measurementId: number;
  /** The number of fields of the measurement. */
  readonly fields: number;
  readonly seriesIds: Uint32Array;
  /** The time at which to start in the first series. Other series are read from the beginning. */
  readonly from: bigint;
}

export interface ExportedBatch {
  readonly batch: WriteBatch;
  /** The number of series that were read completely, and the time at which the next one resumes. */
  readonly done: number;
  readonly from: bigint;
}

export function exportPoints(view: SeriesReadView, request: ExportRequest): ExportedBatch {
  const { policy, measurementId, seriesIds } = request;
  const fieldIds = Array.from({ length: request.fields }, (_, id) => id);
  const batch = new WriteBatchBuilder();
  batch.begin(policy);
  let textBytes = 0;
  for (const [done, seriesId] of seriesIds.entries()) {
    const range = { from: done === 0 ? request.from : POINT_TIME_NS_MIN, to: POINT_TIME_NS_MAX };
    const location = { policyId: policy.id, measurementId, seriesId };
    for (const points of view.scan(location, fieldIds, range)) {
      const add = rowAdder(batch, points, fieldIds);
      for (const [row, offset] of points.offsets().entries()) {
        textBytes += add(row);
        const nanos = offset % SECOND_NS;
        const seconds = points.startHour * HOUR_SECONDS + (offset - nanos) / SECOND_NS;
        batch.endRow({ measurementId, seriesId, seconds, nanos });
        const bytes = batch.fields * VALUE_BYTES + textBytes;
        if (batch.rows < PIECE_ROWS && bytes < PIECE_BYTES) continue;
        return { batch, done, from: windowOffsetToEpochNs(points.startHour, offset) + 1n };
      }
    }
  }
  return { batch, done: seriesIds.length, from: POINT_TIME_NS_MIN };
}

/** Returns a function that adds a row's values to `batch` and returns the length of its strings. */
function rowAdder(batch: WriteBatchBuilder, points: PointBatch, fieldIds: readonly number[]) {
  const columns = fieldIds.flatMap((id) => {
    const column = points.column(id);
    return column === undefined ? [] : [{ id, ...column }];
  });
  return (row: number): number => {
    let length = 0;
    for (const { id, type, values, present } of columns) {
      if (present !== undefined && present[row] !== 1) continue;
      const value = values[row] ?? 0;
      if (typeof value === "number") batch.addNumber(id, type, value);
      else if (typeof value === "bigint") batch.addInteger(id, value, type);
      else {
        batch.addText(id, value);
        length += value.length;
      }
    }
    return length;
  };
}
