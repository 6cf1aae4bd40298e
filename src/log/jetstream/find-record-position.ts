/** Looks up a record's log position (index, time, epoch and checksum) in a stream. */
import type { LogIndex } from "../../base/ids.ts";
import type { Clock } from "../../ports/clock.ts";
import type { LogPosition } from "../segments/segment-format.ts";
import { fetchMessage } from "./fetch-message.ts";
import { loadRecordSequenceMapFromTail } from "./record-sequence-map.ts";
import { decodeRecordMessage } from "./message.ts";
import type { StreamRecord } from "./message.ts";
import type { ShardStream } from "./shard-stream.ts";
import { lastRecordIndexAndCrc, readStreamTail } from "./stream-tail.ts";

export interface RecordPositionLookup {
  /** The record's position, or undefined if the record was trimmed or never written. */
  readonly position: LogPosition | undefined;
  /** The index of the stream's newest record. */
  readonly newest: number;
}

/**
 * Returns the position of record `index` and the newest index. Throws CORRUPTION or UNAVAILABLE.
 */
export async function findRecordPosition(
  stream: ShardStream,
  clock: Clock,
  index: LogIndex,
): Promise<RecordPositionLookup> {
  const tail = await readStreamTail(stream, clock);
  const newest = lastRecordIndexAndCrc(tail).index;
  if (tail.head?.record.index === index) return { position: positionOf(tail.head), newest };
  const runs = await loadRecordSequenceMapFromTail(stream, clock, tail);
  if (runs === undefined || index < runs.first || index > newest) {
    return { position: undefined, newest };
  }
  const message = await fetchMessage(stream, clock, runs.sequenceOf(index));
  return { position: positionOf(decodeRecordMessage(stream, message)), newest };
}

function positionOf({ record, crc }: StreamRecord): LogPosition {
  const { index, time, epoch } = record;
  return { index, time, epoch, chain: crc };
}
