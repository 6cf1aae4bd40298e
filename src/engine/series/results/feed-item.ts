/** The items of the feed of point writes (series-feed.ts), and their decoding from log records. */
import type { LogIndex } from "../../../base/ids.ts";
import type { LogRecord } from "../../../log/log.ts";
import type { WriteBatch } from "../../../models/series/lines/write-batch.ts";
import { decodeChunk } from "../../../models/series/points/chunk.ts";
import {
  forwardedChunkMarkerKey,
  pointChunkRowPrefix,
  outboxPrefix,
  pointRemovalLogKey,
} from "../../../models/series/catalog/rows.ts";
import { decodePointRemoval } from "../../../models/series/points/point-removal-log.ts";
import type { PointRemoval } from "../../../models/series/points/point-removal-log.ts";
import { decodeOutboxEntry } from "../../../models/series/points/outbox-entry.ts";
import type { Shard } from "../../../shard/shard.ts";
import type { MeasurementInPolicy } from "./readers-by-measurement.ts";

/**
 * An item of the feed: the points of one log record, with one batch per write, or a gap where
 * writes can no longer be read.
 */
export type SeriesFeedItem =
  | {
      readonly kind: "points";
      readonly index: LogIndex;
      readonly batches: readonly WriteBatch[];
      /** The points that continuous queries deleted because they were outdated results. */
      readonly removals: readonly PointRemoval[];
      /** The distinct pairs of retention policy and measurement that this item affects. */
      readonly places: readonly MeasurementInPolicy[];
      /** The approximate size of the item in memory. */
      readonly bytes: number;
    }
  | { readonly kind: "gap"; readonly index: LogIndex };

export type SeriesFeedPoints = SeriesFeedItem & { readonly kind: "points" };

/**
 * The estimated memory that a WriteBatch needs per row, per value, and per string in addition to
 * its characters.
 */
const ROW_BYTES = 28;
const VALUE_BYTES = 11;
const TEXT_BYTES = 24;

function bytesOf({ rows, values, texts }: WriteBatch): number {
  const textBytes = texts.reduce((bytes, text) => bytes + TEXT_BYTES + text.length, 0);
  return rows * ROW_BYTES + values.length * VALUE_BYTES + textBytes;
}

/** Returns undefined if the record has no points. */
export async function pointsOf(
  shard: Pick<Shard, "visitRecord">,
  record: LogRecord,
): Promise<SeriesFeedPoints | undefined> {
  const batches: WriteBatch[] = [];
  const removals: PointRemoval[] = [];
  let isBrought = false;
  await shard.visitRecord(record, {
    put: (key, value) => {
      if (key.startsWith(pointChunkRowPrefix)) {
        if (!isBrought) batches.push(decodeChunk(value));
        isBrought = false;
      } else if (key.startsWith(outboxPrefix)) {
        const entry = decodeOutboxEntry(value);
        if (entry.kind === "points") batches.push(entry.batch);
        if (entry.kind === "removals") for (const each of entry.removals) removals.push(each);
      } else if (key === pointRemovalLogKey) removals.push(decodePointRemoval(value));
      else if (key === forwardedChunkMarkerKey) isBrought = true;
    },
    delete: () => {},
    deleteRange: () => {},
  });
  if (batches.length + removals.length === 0) return undefined;
  return feedItemOf(record.index, batches, removals);
}

export function feedItemOf(
  index: LogIndex,
  batches: readonly WriteBatch[],
  removals: readonly PointRemoval[] = [],
): SeriesFeedPoints {
  let bytes = batches.reduce((sum, batch) => sum + bytesOf(batch), 0);
  for (const { seriesIds } of removals) bytes += seriesIds.length * ROW_BYTES;
  return {
    kind: "points",
    index,
    batches,
    removals,
    places: affectedMeasurements(batches, removals),
    bytes,
  };
}

/** Returns the distinct pairs of retention policy and measurement in the batches and removals. */
export function affectedMeasurements(
  batches: readonly WriteBatch[],
  removals: readonly PointRemoval[] = [],
): MeasurementInPolicy[] {
  const measurements = new Map<string, MeasurementInPolicy>();
  for (const { policyId, measurementId } of removals) {
    measurements.set(`${policyId} ${measurementId}`, { policyId, measurementId });
  }
  for (const { policyId, rows, measurementIds } of batches) {
    let last = -1;
    for (let row = 0; row < rows; row++) {
      const measurementId = measurementIds[row] as number;
      if (measurementId === last) continue;
      last = measurementId;
      measurements.set(`${policyId} ${measurementId}`, { policyId, measurementId });
    }
  }
  return [...measurements.values()];
}
