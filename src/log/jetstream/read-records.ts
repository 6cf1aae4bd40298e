/**
 * Reads records from a stream in order, verifying each record's own checksum and the checksum that
 * links it to its predecessor.
 */
import { CronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { Clock } from "../../ports/clock.ts";
import { fetchMessages } from "./fetch-message.ts";
import type { RecordSequenceMap } from "./record-sequence-map.ts";
import { decodeRecordMessage, streamCorruptionError, findRecordChainError } from "./message.ts";
import type { StreamRecord } from "./message.ts";
import type { ShardStream } from "./shard-stream.ts";

/**
 * Yields the records in a range. Throws OUT_OF_RANGE if `from` was trimmed, CORRUPTION or
 * UNAVAILABLE.
 */
export async function* readRecords(
  stream: ShardStream,
  clock: Clock,
  range: { readonly runs: RecordSequenceMap; readonly from: LogIndex; readonly to: LogIndex },
): AsyncGenerator<StreamRecord, void, undefined> {
  const { runs, from, to } = range;
  // Start one record early, so that the first requested record is also checked against its
  // predecessor.
  let next = logIndex(from > runs.first ? from - 1 : from);
  let before: StreamRecord | undefined;
  for (;;) {
    if (next < runs.first) throw trimmedError(stream, next, runs.first);
    if (next > to) return;
    const run = runs.runOf(next);
    const last = logIndex(Math.min(to, runs.lastOf(run) ?? to));
    const sequences = { from: runs.sequenceOf(next), to: runs.sequenceOf(last) };
    for await (const message of fetchMessages(stream, clock, sequences)) {
      const record = decodeRecordMessage(stream, message);
      const problem = positionProblem(record, { before, index: next, fence: run.sequence });
      if (problem !== undefined)
        throw streamCorruptionError(stream.name, message.sequence, problem);
      if (record.record.index >= from) yield record;
      before = record;
      next = logIndex(next + 1);
    }
  }
}

function positionProblem(
  record: StreamRecord,
  expected: {
    readonly before: StreamRecord | undefined;
    readonly index: LogIndex;
    readonly fence: number;
  },
): string | undefined {
  if (record.fence !== expected.fence) {
    return `record was written under the fence at ${record.fence}, not ${expected.fence}`;
  }
  if (expected.before !== undefined) return findRecordChainError(record, expected.before);
  if (record.record.index === expected.index) return undefined;
  return `index is ${record.record.index}, not ${expected.index}`;
}

function trimmedError(stream: ShardStream, from: LogIndex, first: LogIndex): CronosError {
  return new CronosError(
    "OUT_OF_RANGE",
    `Cannot read record ${from} of stream ${stream.name}: trimmed, the oldest is ${first}`,
    { details: { from, first } },
  );
}
