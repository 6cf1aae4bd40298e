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

/** A record that a node has seen. */
export interface RecordMark extends LogPlace {
  /** Sequence of the fence that it was written under, if that is known. */
  readonly fence?: number;
}

/** What a reader or writer of the stream needs of the node's history (cluster/history.ts). */
export interface OwnHistory {
  /** The rows have nothing newer. Undefined: the node has seen no record yet. */
  readonly newest: RecordMark | undefined;
  /** To be called with each record before it is applied. Throws if it is of another history. */
  add(record: RecordMark & { readonly chain: number }): void;
  /** Resolves when `newest` is on disk. The rows on disk must not get ahead of it. */
  save(): Promise<void>;
}

/**
 * "shorter": the stream ends before the record; the server that answered may only be behind.
 * "trimmed": the stream begins after it, so the rows must be copied in any case.
 */
export type Comparison = "same" | "shorter" | "trimmed";

export interface SeenStream {
  readonly stream: ShardStream;
  readonly clock: Clock;
  readonly tail: StreamTail;
  readonly runs: FencedRuns | undefined;
}

/** Throws if the stream certainly has another history: see hasDiverged(). Throws UNAVAILABLE. */
export async function compareHistory(own: RecordMark, seen: SeenStream): Promise<Comparison> {
  const { stream, clock, tail, runs } = seen;
  const end = endOfLog(tail);
  if (end.index < own.index) {
    // A server that is behind would show the record before any later fence.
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

/** Whether the stream has, or has trimmed, this record as far as one server knows. */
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

/** Whether the error says that the node has records which the stream has not. */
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
