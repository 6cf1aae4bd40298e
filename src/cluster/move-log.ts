/**
 * Moves the log of a standalone database into a cluster's stream. Records keep their indexes and
 * checksums, so every reference to a record stays valid, such as stream tokens and the positions of
 * subscriptions and continuous queries.
 *
 *   files    ... 41 | 42 43 44 45                  42 is the oldest record that is still there
 *   stream             fence: starts after 41, whose crc is … | 42 43 44 45 | 46 ...
 *
 * The move can be interrupted and repeated. Each record's checksum covers all earlier records, so
 * the newest record in the stream shows whether the stream contains this log, and how much of it.
 * The log of another database is never modified.
 *
 * The node holds the leader lease during the move. So there is no leader in the meantime, and if
 * two nodes each bring a database, only one succeeds.
 */
import { CronosError, isCronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { fetchMessage } from "../log/jetstream/fetch-message.ts";
import { loadRecordSequenceMapFromTail } from "../log/jetstream/record-sequence-map.ts";
import { openJetstreamLog } from "../log/jetstream/jetstream-log.ts";
import { decodeRecordMessage } from "../log/jetstream/message.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import { lastRecordIndexAndCrc, readStreamTail } from "../log/jetstream/stream-tail.ts";
import type { RecordIndexAndCrc } from "../log/jetstream/stream-tail.ts";
import type { Log, LogRecord } from "../log/log.ts";
import type { SegmentLog } from "../log/segments/segment-log.ts";
import type { Clock } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import { sleep } from "../ports/sleep.ts";
import type { ClusterTimeouts } from "./deadlines.ts";
import { LeaderLease } from "./leader-lease.ts";

/** The interval at which the lease is renewed, or polled while another node holds it. */
const TICK_MS = 1_000;
/**
 * The maximum number of attempts to move the log. Each other node may interrupt the move once by
 * starting a takeover, before it notices that it lacks the data to lead.
 */
const ATTEMPTS_MAX = 5;

export interface MoveLogOptions {
  /** The local log to move. Its records are not changed or removed. */
  readonly own: SegmentLog;
  readonly stream: ShardStream;
  /** The NATS stream that stores the leader lease. */
  readonly leases: ShardStream;
  readonly node: string;
  readonly deadlines?: ClusterTimeouts | undefined;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Resolves when all records of the local log are in the stream. Throws INVALID_ARGUMENT if the
 * cluster has another database, and UNAVAILABLE if another node is the leader.
 */
export async function moveLogToCluster(options: MoveLogOptions): Promise<void> {
  const { own, clock } = options;
  if (own.head === 0 || (await isMoved(options))) return;
  const lease = new LeaderLease({ ...options, stream: options.leases });
  await takeLease(lease, options);
  const renewing = { isOver: false };
  const renewal = renew(lease, clock, renewing);
  try {
    for (let attempts = 1; ; attempts++) {
      try {
        return await append(lease, options);
      } catch (error) {
        if (!isCronosError(error, "FENCED") || attempts === ATTEMPTS_MAX) throw error;
        const epochInLog = Number(error.details["epochInLog"] ?? 0);
        if (!(await lease.take(epochInLog))) throw alreadyLedError(lease.claim.node);
      }
    }
  } finally {
    renewing.isOver = true;
    await renewal;
    await lease.release();
  }
}

async function takeLease(lease: LeaderLease, { own, clock }: MoveLogOptions): Promise<void> {
  await lease.poll();
  for (let freeForMs = lease.freeForMs; !(await lease.take(own.headEpoch));) {
    await sleep(clock, TICK_MS);
    await lease.poll();
    // Fail if `freeForMs` has not grown since the last poll, which means that a running leader has
    // renewed the lease.
    if (lease.freeForMs < freeForMs + TICK_MS / 2) throw alreadyLedError(lease.claim.node);
    freeForMs = lease.freeForMs;
  }
}

async function renew(
  lease: LeaderLease,
  clock: Clock,
  state: { readonly isOver: boolean },
): Promise<void> {
  while (!state.isOver) {
    await sleep(clock, TICK_MS);
    if (!state.isOver) await lease.renew().catch(() => false);
  }
}

/** Appends the local log records that the cluster's stream does not have yet. */
async function append(lease: LeaderLease, options: MoveLogOptions): Promise<void> {
  const { own, stream, clock, random } = options;
  const { epoch } = lease.claim;
  const begin = await logStartPosition(own);
  const log = await openJetstreamLog({ stream, clock, random, epoch, begin });
  try {
    // Check again, because another node may have written to the stream since the first check.
    if (await isMoved(options)) return;
    let appends: Promise<void>[] = [];
    for await (const record of own.read(logIndex(log.head + 1))) {
      const appended = appendRecord(log, record);
      // Prevent an unhandled rejection while the next record is being read.
      appended.catch(() => undefined);
      appends.push(appended);
      if (appends.length < log.inFlightMax) continue;
      await Promise.all(appends);
      appends = [];
    }
    await Promise.all(appends);
  } finally {
    await log.close();
  }
}

function appendRecord(log: Log, { body, ...record }: LogRecord): Promise<void> {
  return log.append({ ...record, chunks: [body] });
}

/**
 * Returns the index and checksum that precede the local log's oldest record. The cluster's stream
 * continues from them.
 */
async function logStartPosition(own: SegmentLog): Promise<RecordIndexAndCrc> {
  const { first } = own;
  if (first > own.head) {
    // Append an empty record to a fully trimmed log, because only a record can carry the log's
    // latest timestamp into the cluster's stream.
    const { headTime: time, headEpoch: epoch } = own;
    await own.append({ index: first, time, epoch, chunks: [] });
  }
  return { index: first - 1, crc: await own.crcBefore(first) };
}

/**
 * Returns whether the whole log is in the stream. Throws INVALID_ARGUMENT if the stream has a
 * different log.
 */
async function isMoved({ own, stream, clock }: MoveLogOptions): Promise<boolean> {
  const tail = await readStreamTail(stream, clock);
  if (tail.head === undefined) return false;
  const end = lastRecordIndexAndCrc(tail);
  const next = logIndex(Math.min(end.index, own.head) + 1);
  if (end.index > own.head) {
    const runs = await loadRecordSequenceMapFromTail(stream, clock, tail);
    if (runs === undefined || next < runs.first) throw otherDatabase(stream);
    const message = await fetchMessage(stream, clock, runs.sequenceOf(next));
    const { chain } = decodeRecordMessage(stream, message);
    if (chain !== (await own.crcBefore(next))) throw otherDatabase(stream);
    return true;
  }
  if (next < own.first || (await own.crcBefore(next)) !== end.crc) throw otherDatabase(stream);
  return end.index === own.head;
}

function otherDatabase({ name }: ShardStream): CronosError {
  return new CronosError(
    "INVALID_ARGUMENT",
    `The cluster has another database already, in stream ${name}. To join it, start this node ` +
      "with an empty --data-dir. To replace it with this directory's, stop all nodes and " +
      "run `cronosdb cluster rebuild`",
    { details: { stream: name } },
  );
}

function alreadyLedError(node: string): CronosError {
  return new CronosError(
    "UNAVAILABLE",
    `Node ${node} is already the leader, so the cluster cannot adopt the database in this ` +
      "directory. Stop the other nodes and start this one first: they copy its rows",
    { details: { node } },
  );
}
