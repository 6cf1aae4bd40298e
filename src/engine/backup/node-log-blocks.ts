/** Reads a cluster shard's log from the shared stream and yields it as backup blocks. */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import type { LogRetentionHandle } from "../../cluster/log-retention.ts";
import { loadRecordSequenceMapFromTail } from "../../log/jetstream/record-sequence-map.ts";
import type { RecordSequenceMap } from "../../log/jetstream/record-sequence-map.ts";
import { readRecords } from "../../log/jetstream/read-records.ts";
import { lastRecordIndexAndCrc, readStreamTail } from "../../log/jetstream/stream-tail.ts";
import { encodedBytesOfRecord } from "../../log/record.ts";
import type { DecodedRecord } from "../../log/record.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import { logPositionAfterRecord } from "../../log/segments/segment-scanner.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import { fixedSizeChunks } from "./encode-backup.ts";

/** How often to poll while NATS reports no log end or a stale one. An election takes 10 s. */
const POLLS_MAX = 150;
const POLL_MS = 200;

const emptyLogPosition: LogPosition = { index: 0, chain: 0, time: 0, epoch: epoch(0) };

/** The range of records that the log currently contains. */
export interface LogExtent {
  /** The ranges of valid records in the NATS stream, or undefined if the stream is new. */
  readonly runs: RecordSequenceMap | undefined;
  /** The newest record. Its time and epoch are 0 if it predates the stream. */
  readonly head: LogPosition;
  /** The extent contains every record written up to this time. */
  readonly time: number;
}

/** Polls the NATS servers until they report a log that includes the record `known`. */
export async function readLogExtent(
  { stream }: Pick<LogRetentionHandle, "stream">,
  clock: Clock,
  known: number,
): Promise<LogExtent> {
  let problem = "";
  for (let polls = 0; polls < POLLS_MAX && !stream.isClosed(); polls++) {
    const time = clock.now();
    try {
      const tail = await readStreamTail(stream, clock);
      const { index, crc: chain } = lastRecordIndexAndCrc(tail);
      const head = tail.head
        ? logPositionAfterRecord(tail.head)
        : { ...emptyLogPosition, index, chain };
      if (index >= known)
        return { runs: await loadRecordSequenceMapFromTail(stream, clock, tail), head, time };
      problem = `it ends with record ${index}, before ${known}`;
    } catch (error) {
      // Poll again after a temporary error. OUT_OF_RANGE means that the log was trimmed during the
      // read.
      const mayPass = isCronosError(error, "UNAVAILABLE") || isCronosError(error, "OUT_OF_RANGE");
      if (!mayPass) throw error;
      problem = error.message;
    }
    await sleep(clock, POLL_MS);
  }
  throw new CronosError("UNAVAILABLE", `Cannot read the log of the cluster: ${problem}`);
}

/**
 * Yields the records in (`after`, `to`], followed by the end block. See BackupBlock for `needed`.
 */
export async function* clusterLogBackupBlocks(
  { log, clock, extent }: { log: LogRetentionHandle; clock: Clock; extent: LogExtent },
  { after, needed, to }: { readonly after: number; readonly needed: number; readonly to: number },
): AsyncGenerator<BackupBlock, void> {
  const { runs, head, time } = extent;
  // Default to the head's position in case no record is read. The stream can still be empty after
  // an existing database was moved into the cluster.
  let before = head.index === to ? head : emptyLogPosition;
  let last = before;
  async function* bytes(): AsyncGenerator<Uint8Array, void> {
    if (runs === undefined) return;
    // Record `after` is read for its position, unless the log was trimmed exactly up to it.
    const from = logIndex(after + 1 === runs.first ? runs.first : after);
    const range = { runs, from, to: logIndex(Math.min(head.index, Math.max(from, to))) };
    for await (const placed of readRecords(log.stream, clock, range)) {
      const { index } = placed.record;
      if (index === from)
        before = index === after ? logPositionAfterRecord(placed) : positionBefore(placed);
      last = index > to ? before : logPositionAfterRecord(placed);
      if (index > after && index <= to) yield encodedBytesOfRecord(placed);
    }
  }
  let isBegun = false;
  for await (const piece of fixedSizeChunks(bytes())) {
    if (!isBegun) yield { kind: "log", before, needed };
    isBegun = true;
    yield { kind: "bytes", bytes: piece };
  }
  if (!isBegun) yield { kind: "log", before, needed };
  yield { kind: "end", last, time };
}

/**
 * Returns the previous record's position. Its time and epoch are unknown, so this record's values
 * serve as upper bounds.
 */
function positionBefore({ record, chain }: DecodedRecord): LogPosition {
  if (record.index === 1) return emptyLogPosition;
  return { index: record.index - 1, chain, time: record.time, epoch: record.epoch };
}

/** Rewrites an OUT_OF_RANGE error from a full backup to explain that the log was trimmed. */
export function explainTrimmedLogError(cause: unknown): unknown {
  if (!isCronosError(cause, "OUT_OF_RANGE")) return cause;
  const state = "The cluster's log was trimmed during the backup";
  const advice = "let all nodes keep more with --log-keep";
  return new CronosError("OUT_OF_RANGE", `${state}: ${advice}. ${cause.message}`, { cause });
}
