/**
 * Compares the records that a node has applied with those in the stream. They differ if the servers
 * have lost their newest records, as after a power cut without `sync_interval: always`:
 *
 *   node     ... 40 41 42 43
 *   stream   ... 40 | fence | 41' 42' 43' 44'
 *
 * The checksum of a record covers all before it, so comparing one record compares the history.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { Clock } from "../../ports/clock.ts";
import { loadRecordSequenceMapFromTail } from "./record-sequence-map.ts";
import type { RecordSequenceMap } from "./record-sequence-map.ts";
import { fetchMessage } from "./fetch-message.ts";
import { decodeRecordMessage } from "./message.ts";
import type { StreamRecord } from "./message.ts";
import type { ShardStream } from "./shard-stream.ts";
import { lastRecordIndexAndCrc, readStreamTail } from "./stream-tail.ts";
import type { RecordIndexAndCrc, StreamTail } from "./stream-tail.ts";

/** Identifies a record that a node has received, by index and checksum. */
export interface RecordIdentity extends RecordIndexAndCrc {
  /** The stream sequence of the takeover message (fence) of the record's writer, if known. */
  readonly fence?: number;
}

/**
 * Tracks the newest log record that a node has received, so that records lost from the stream can
 * be detected. cluster/newest-record-tracker.ts implements it.
 */
export interface LocalRecordHistory {
  /**
   * The newest record that the node has received, if any. The node's data contains no newer writes.
   */
  readonly newest: RecordIdentity | undefined;
  /**
   * Must be called with each record before it is applied. Throws if its checksums conflict with the
   * newest record received so far.
   */
  add(record: RecordIdentity & { readonly chain: number }): void;
  /**
   * Writes `newest` to disk. That must complete before the data of the records up to `newest` is
   * flushed.
   */
  save(): Promise<void>;
}

/**
 * The result of comparing the node's newest record with the stream. "shorter" means that the stream
 * ends before the record, possibly because a lagging NATS server replied. "trimmed" means that the
 * stream begins after the record, so the node must copy another node's data.
 */
export type StreamHistoryComparison = "same" | "shorter" | "trimmed";

export interface StreamWithTailState {
  readonly stream: ShardStream;
  readonly clock: Clock;
  readonly tail: StreamTail;
  readonly runs: RecordSequenceMap | undefined;
}

/**
 * Compares the node's newest record with the stream. Throws an error that isDivergedHistoryError()
 * recognizes if the stream has definitely lost or replaced that record, or UNAVAILABLE.
 */
export async function compareHistoryWithStream(
  own: RecordIdentity,
  seen: StreamWithTailState,
): Promise<StreamHistoryComparison> {
  const { stream, clock, tail, runs } = seen;
  const end = lastRecordIndexAndCrc(tail);
  if (end.index < own.index) {
    // The missing record is lost if the stream has a later writer's takeover message (fence). A
    // NATS server that only lags would lack that message too.
    if (tail.fenceSequence > (own.fence ?? Infinity))
      throw streamEndsEarlyError(stream, own.index, end.index);
    return "shorter";
  }
  let { crc } = end;
  if (end.index > own.index) {
    const next = logIndex(own.index + 1);
    if (runs === undefined || next < runs.first) return "trimmed";
    crc = decodeRecordMessage(
      stream,
      await fetchMessage(stream, clock, runs.sequenceOf(next)),
    ).chain;
  }
  if (crc !== own.crc) throw divergedHistoryError(stream.name, own.index);
  return "same";
}

/** Returns whether the stream contains this record or has trimmed it, according to one server. */
export async function streamHasRecord(stream: ShardStream, clock: Clock, own: RecordIdentity) {
  const tail = await readStreamTail(stream, clock);
  const runs = await loadRecordSequenceMapFromTail(stream, clock, tail);
  try {
    return (await compareHistoryWithStream(own, { stream, clock, tail, runs })) !== "shorter";
  } catch (error) {
    if (isDivergedHistoryError(error)) return false;
    throw error;
  }
}

export function recordIdentityOf({ record, crc, chain, fence }: StreamRecord) {
  return { index: record.index, crc, chain, fence };
}

/** Returns whether the error means that the node has records which the stream lacks. */
export function isDivergedHistoryError(error: unknown): error is CronosError {
  return isCronosError(error, "CORRUPTION") && error.details["hasDiverged"] === true;
}

export function streamEndsEarlyError(
  { name }: ShardStream,
  index: number,
  head: number,
): CronosError {
  return new CronosError(
    "CORRUPTION",
    `Stream ${name} ends at record ${head}, but this node has records up to ${index}`,
    { details: { stream: name, head, from: index + 1, hasDiverged: true } },
  );
}

export function divergedHistoryError(stream: string, index: number): CronosError {
  return new CronosError(
    "CORRUPTION",
    `Record ${index} of stream ${stream} is not the one that this node has`,
    { details: { stream, index, hasDiverged: true } },
  );
}
