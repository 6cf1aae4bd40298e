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
import { runsOfTail } from "./fenced-runs.ts";
import type { FencedRuns } from "./fenced-runs.ts";
import { fetchMessage } from "./fetch-message.ts";
import { recordOf } from "./message.ts";
import type { PlacedRecord } from "./message.ts";
import type { ShardStream } from "./shard-stream.ts";
import { endOfLog, readTail } from "./stream-tail.ts";
import type { LogPlace, StreamTail } from "./stream-tail.ts";

/** Identifies a record that a node has received, by index and checksum. */
export interface RecordMark extends LogPlace {
  /** The sequence of the fence under which the record was written, if known. */
  readonly fence?: number;
}

/**
 * The node's own record history, as the stream's readers and writers use it (cluster/history.ts).
 */
export interface OwnHistory {
  /**
   * The newest record that the node has received, if any. The node's rows contain nothing newer.
   */
  readonly newest: RecordMark | undefined;
  /**
   * Must be called with each record before it is applied. Throws if the record has a different
   * history.
   */
  add(record: RecordMark & { readonly chain: number }): void;
  /** Resolves when `newest` is on disk. The rows on disk must not get ahead of it. */
  save(): Promise<void>;
}

/**
 * The result of comparing the node's newest record with the stream. "shorter" means that the stream
 * ends before the record, possibly because a lagging server replied. "trimmed" means that the
 * stream begins after the record, so the rows must be copied from another node.
 */
export type Comparison = "same" | "shorter" | "trimmed";

export interface SeenStream {
  readonly stream: ShardStream;
  readonly clock: Clock;
  readonly tail: StreamTail;
  readonly runs: FencedRuns | undefined;
}

/**
 * Compares the node's newest record with the stream. Throws an error that hasDiverged() recognizes
 * if the histories definitely differ, or UNAVAILABLE.
 */
export async function compareHistory(own: RecordMark, seen: SeenStream): Promise<Comparison> {
  const { stream, clock, tail, runs } = seen;
  const end = endOfLog(tail);
  if (end.index < own.index) {
    // Lag cannot explain this: a server that has a later fence would also have the record.
    if (tail.fenceSequence > (own.fence ?? Infinity)) throw endsEarly(stream, own.index, end.index);
    return "shorter";
  }
  let { crc } = end;
  if (end.index > own.index) {
    const next = logIndex(own.index + 1);
    if (runs === undefined || next < runs.first) return "trimmed";
    crc = recordOf(stream, await fetchMessage(stream, clock, runs.sequenceOf(next))).chain;
  }
  if (crc !== own.crc) throw otherHistory(stream.name, own.index);
  return "same";
}

/** Returns whether the stream contains this record or has trimmed it, according to one server. */
export async function hasRecord(stream: ShardStream, clock: Clock, own: RecordMark) {
  const tail = await readTail(stream, clock);
  const runs = await runsOfTail(stream, clock, tail);
  try {
    return (await compareHistory(own, { stream, clock, tail, runs })) !== "shorter";
  } catch (error) {
    if (hasDiverged(error)) return false;
    throw error;
  }
}

export function markOf({ record, crc, chain, fence }: PlacedRecord) {
  return { index: record.index, crc, chain, fence };
}

/** Returns whether the error means that the node has records which the stream lacks. */
export function hasDiverged(error: unknown): error is CronosError {
  return isCronosError(error, "CORRUPTION") && error.details["hasDiverged"] === true;
}

export function endsEarly({ name }: ShardStream, index: number, head: number): CronosError {
  return new CronosError(
    "CORRUPTION",
    `Stream ${name} ends at record ${head}, but this node has records up to ${index}`,
    { details: { stream: name, head, from: index + 1, hasDiverged: true } },
  );
}

export function otherHistory(stream: string, index: number): CronosError {
  return new CronosError(
    "CORRUPTION",
    `Record ${index} of stream ${stream} is not the one that this node has`,
    { details: { stream, index, hasDiverged: true } },
  );
}
