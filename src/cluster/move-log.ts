/**
 * Moves the log of a database that stood alone into the stream of a cluster: the records as they
 * are, with their indexes and checksums. So everything that names a record (positions of
 * subscriptions and continuous queries, tokens of streams) stays right.
 *
 *   files    ... 41 | 42 43 44 45                  42 is the oldest record that is still there
 *   stream             fence: begins behind 41, whose crc is … | 42 43 44 45 | 46 ...
 *
 * It can end anywhere and be done again: the checksum of a record depends on all before it, so the
 * newest one in the stream tells whether this log is in it, and how far. A log of another database
 * is never touched.
 *
 * Who moves a log holds the lease of leadership, so nobody leads meanwhile, and of two nodes that
 * bring a database each only one does.
 */
import { CronosError, isCronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import { fetchMessage } from "../log/jetstream/fetch-message.ts";
import { runsOfTail } from "../log/jetstream/fenced-runs.ts";
import { openStreamLog } from "../log/jetstream/jetstream-log.ts";
import { recordOf } from "../log/jetstream/message.ts";
import type { ShardStream } from "../log/jetstream/shard-stream.ts";
import { endOfLog, readTail } from "../log/jetstream/stream-tail.ts";
import type { LogPlace } from "../log/jetstream/stream-tail.ts";
import type { Log, LogRecord } from "../log/log.ts";
import type { SegmentLog } from "../log/segments/segment-log.ts";
import type { Clock } from "../ports/clock.ts";
import type { Random } from "../ports/random.ts";
import { sleep } from "../ports/sleep.ts";
import type { Deadlines } from "./deadlines.ts";
import { LeaderLease } from "./leader-lease.ts";

/** How often the lease is renewed, and looked at while another node has it. */
const TICK_MS = 1_000;
/** Another node may take the stream over once, before it sees that it lacks the rows. */
const ATTEMPTS_MAX = 5;

export interface MoveLogOptions {
  /** The log to move. It stays as it is. */
  readonly own: SegmentLog;
  readonly stream: ShardStream;
  /** The stream of the lease. */
  readonly leases: ShardStream;
  readonly node: string;
  readonly deadlines?: Deadlines | undefined;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Resolves when all records of `own` are in the stream, or were before. Throws ALREADY_EXISTS when
 * the cluster has another database, or somebody else leads it.
 */
export async function moveLog(options: MoveLogOptions): Promise<void> {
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
        if (!(await lease.take(epochInLog))) throw led(lease.claim.node);
      }
    }
  } finally {
    renewing.isOver = true;
    await renewal;
    await lease.giveBack();
  }
}

async function takeLease(lease: LeaderLease, { own, clock }: MoveLogOptions): Promise<void> {
  await lease.look();
  for (let freeForMs = lease.freeForMs; !(await lease.take(own.headEpoch));) {
    await sleep(clock, TICK_MS);
    await lease.look();
    // It grows with time, unless the node that has the lease renews it.
    if (lease.freeForMs < freeForMs + TICK_MS / 2) throw led(lease.claim.node);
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

/** Appends what the stream does not have yet. */
async function append(lease: LeaderLease, options: MoveLogOptions): Promise<void> {
  const { own, stream, clock, random } = options;
  const { epoch } = lease.claim;
  const begin = await beginning(own);
  const log = await openStreamLog({ stream, clock, random, epoch, begin });
  try {
    // Somebody may have been faster since the first look.
    if (await isMoved(options)) return;
    let appends: Promise<void>[] = [];
    for await (const record of own.read(logIndex(log.head + 1))) {
      const appended = appendRecord(log, record);
      // It may fail while the next one is read.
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

/** The place after which the log begins in the stream. */
async function beginning(own: SegmentLog): Promise<LogPlace> {
  const { first } = own;
  if (first > own.head) {
    // The newest record has the time of the log: an empty one does as well.
    const { headTime: time, headEpoch: epoch } = own;
    await own.append({ index: first, time, epoch, chunks: [] });
  }
  return { index: first - 1, crc: await own.crcBefore(first) };
}

/** Whether all of the log is in the stream. Throws INVALID_ARGUMENT when another one is. */
async function isMoved({ own, stream, clock }: MoveLogOptions): Promise<boolean> {
  const tail = await readTail(stream, clock);
  if (tail.head === undefined) return false;
  const end = endOfLog(tail);
  const next = logIndex(Math.min(end.index, own.head) + 1);
  if (end.index > own.head) {
    const runs = await runsOfTail(stream, clock, tail);
    if (runs === undefined || next < runs.first) throw otherDatabase(stream);
    const message = await fetchMessage(stream, clock, runs.sequenceOf(next));
    const { chain } = recordOf(stream, message);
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

function led(node: string): CronosError {
  return new CronosError(
    "UNAVAILABLE",
    `Node ${node} is already the leader, so the cluster cannot adopt the database in this ` +
      "directory. Stop the other nodes and start this one first: they copy its rows",
    { details: { node } },
  );
}
