/**
 * Makes a backup in one file of a cluster, on any of its nodes that runs: the store of that node,
 * and the log behind it from the stream that all share. It is the backup of a single server, byte
 * for byte, so it is restored as one.
 *
 * A node that follows may be behind, but the log is read to its end: the backup has all that any
 * leader acknowledged before it began.
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import type { HeldLog } from "../../cluster/log-holds.ts";
import { runsOfTail } from "../../log/jetstream/fenced-runs.ts";
import type { FencedRuns } from "../../log/jetstream/fenced-runs.ts";
import { readRecords } from "../../log/jetstream/read-records.ts";
import { sleep } from "../../log/jetstream/sleep.ts";
import { endOfLog, readTail } from "../../log/jetstream/stream-tail.ts";
import { recordBytes } from "../../log/record.ts";
import type { DecodedRecord } from "../../log/record.ts";
import type { LogPosition } from "../../log/segments/segment-format.ts";
import { positionAfter } from "../../log/segments/segment-scanner.ts";
import type { Clock } from "../../ports/clock.ts";
import type { BackupBlock } from "./backup-blocks.ts";
import type { BackupParts } from "./create-backup.ts";
import { encodeBackup, packed } from "./encode-backup.ts";
import { checkContinued, logTooShort } from "./increment.ts";
import type { BackupEnd } from "./increment.ts";
import { storeBlocks } from "./store-blocks.ts";

/** How long the NATS servers may tell no end of the log, or an old one: an election takes 10 s. */
const LOOKS_MAX = 150;
const LOOK_MS = 200;

const nothingYet: LogPosition = { index: 0, chain: 0, time: 0, epoch: epoch(0) };

export interface NodeBackupParts extends BackupParts {
  /** See ClusterNode.holdLog(). */
  readonly holdLog: (after?: number) => HeldLog;
}

/** The part of the log that is there now. */
interface LogExtent {
  /** Undefined in a new stream. */
  readonly runs: FencedRuns | undefined;
  readonly head: number;
  /** All is in it that was written until then. */
  readonly time: number;
}

/** With `since`, only of the log behind it. What fails is told at the end of the backup. */
export function createNodeBackup(
  dataDir: string,
  parts: NodeBackupParts,
  since?: BackupEnd,
): AsyncGenerator<Uint8Array, void> {
  return encodeBackup(since === undefined ? allBlocks(dataDir, parts) : newerBlocks(parts, since));
}

async function* allBlocks(
  dataDir: string,
  { disk, clock, holdLog }: NodeBackupParts,
): AsyncGenerator<BackupBlock, void> {
  const log = holdLog();
  try {
    const { min, max } = yield* storeBlocks(dataDir, disk);
    const needed = Math.max(max, log.wholeFrom);
    const extent = await extentOf(log, clock, Math.max(needed, log.newest));
    yield* logBlocks({ log, clock, extent }, { after: min, needed });
  } catch (error) {
    throw isCronosError(error, "OUT_OF_RANGE") ? overtaken(error) : error;
  } finally {
    log.release();
  }
}

async function* newerBlocks(
  { clock, holdLog }: NodeBackupParts,
  since: BackupEnd,
): AsyncGenerator<BackupBlock, void> {
  const { index } = since;
  const log = holdLog(index);
  try {
    const extent = await extentOf(log, clock, log.newest);
    const first = extent.runs?.first ?? 1;
    if (first > index + 1) throw logTooShort(first, since);
    const after = Math.min(index, extent.head);
    for await (const block of logBlocks({ log, clock, extent }, { after, needed: index })) {
      if (block.kind === "log") checkContinued(block.before, since);
      yield block;
    }
  } finally {
    log.release();
  }
}

/** Waits until the servers tell a log that reaches `known`. */
async function extentOf({ stream }: HeldLog, clock: Clock, known: number): Promise<LogExtent> {
  let problem = "";
  for (let looks = 0; looks < LOOKS_MAX && !stream.isClosed(); looks++) {
    const time = clock.now();
    try {
      const tail = await readTail(stream, clock);
      const head = endOfLog(tail).index;
      if (head >= known) return { runs: await runsOfTail(stream, clock, tail), head, time };
      problem = `it ends with record ${head}, before ${known}`;
    } catch (error) {
      // Out of range: it was trimmed while it was read.
      const mayPass = isCronosError(error, "UNAVAILABLE") || isCronosError(error, "OUT_OF_RANGE");
      if (!mayPass) throw error;
      problem = error.message;
    }
    await sleep(clock, LOOK_MS);
  }
  throw new CronosError("UNAVAILABLE", `Cannot read the log of the cluster: ${problem}`);
}

async function* logBlocks(
  { log, clock, extent }: { log: HeldLog; clock: Clock; extent: LogExtent },
  { after, needed }: { readonly after: number; readonly needed: number },
): AsyncGenerator<BackupBlock, void> {
  const { runs, head, time } = extent;
  let before = nothingYet;
  let last = nothingYet;
  async function* bytes(): AsyncGenerator<Uint8Array, void> {
    if (runs === undefined) return;
    // The record at `after` tells where the log goes on, unless it was the last to be trimmed.
    const from = logIndex(after + 1 === runs.first ? runs.first : after);
    const range = { runs, from, to: logIndex(head) };
    for await (const placed of readRecords(log.stream, clock, range)) {
      const { index } = placed.record;
      last = positionAfter(placed);
      if (index === from) before = index === after ? last : positionBefore(placed);
      if (index > after) yield recordBytes(placed);
    }
  }
  let isBegun = false;
  for await (const piece of packed(bytes())) {
    if (!isBegun) yield { kind: "log", before, needed };
    isBegun = true;
    yield { kind: "bytes", bytes: piece };
  }
  if (!isBegun) yield { kind: "log", before, needed };
  yield { kind: "end", last, time };
}

/** Time and epoch of the record before are not known: they are at most those of this one. */
function positionBefore({ record, chain }: DecodedRecord): LogPosition {
  if (record.index === 1) return nothingYet;
  return { index: record.index - 1, chain, time: record.time, epoch: record.epoch };
}

function overtaken(cause: CronosError): CronosError {
  const state = "The cluster wrote more during the backup than it keeps of its log";
  const way = "let all nodes keep more with --log-keep";
  return new CronosError("OUT_OF_RANGE", `${state}: ${way}. ${cause.message}`, { cause });
}
