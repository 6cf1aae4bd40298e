/**
 * Takes over a shard's stream, so that the caller becomes its only writer.
 *
 *   read the tail ── the newest fence lacks fillers ─────────────> add them, read again
 *       │  └─ the newest fence is complete but not ours ─────────> append our fence, read again
 *       └─ the newest fence is complete and ours: done
 *
 * Each step is a conditional write, so lost replies and lost or duplicated requests are harmless:
 * the next read shows the real state. The loop terminates because a writer gives up with FENCED
 * when it finds a newer fence after its own. The highest epoch wins, and the latest writer wins a
 * tie.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { Epoch } from "../../base/ids.ts";
import { backoffMs } from "../../ports/backoff.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";
import { encodeFence, SEQUENCES_PER_FENCE } from "./fence.ts";
import type { WriterFence } from "./fence.ts";
import { isTransientReadError } from "./fetch-message.ts";
import type { ShardStream } from "./shard-stream.ts";
import { lastRecordIndexAndCrc, readStreamTail } from "./stream-tail.ts";
import type { RecordIndexAndCrc, StreamTail } from "./stream-tail.ts";

/** The timeout of a takeover. It leaves room for NATS leader elections, which take up to 10 s. */
const takeOverMsMax = 30_000;
/**
 * The delay between attempts. The maximum bounds how long a takeover stays paused after an
 * election.
 */
const backoff = { firstMs: 20, maxMs: 250 };

export interface StreamTakeoverRequest {
  readonly epoch: Epoch;
  /**
   * A random id that is unique to this takeover, by which the writer recognizes its own takeover
   * message (fence).
   */
  readonly writer: Uint8Array;
  /**
   * If set, the takeover fails if another writer has taken over after this stream sequence, even
   * without a higher epoch.
   */
  readonly expectedFence: number | undefined;
  /**
   * The index and checksum after which the log starts if the stream has no records. Default: a new
   * log.
   */
  readonly begin?: RecordIndexAndCrc | undefined;
}

/**
 * The end of a stream that the caller has taken over: the newest takeover message (fence) is the
 * caller's.
 */
export interface ClaimedStreamTail extends StreamTail {
  readonly fence: WriterFence;
}

/**
 * Makes the caller the only writer by publishing a takeover message (fence), and resolves with the
 * stream's new end. Throws FENCED, UNAVAILABLE, CORRUPTION or DISK_FULL.
 */
export async function takeOverStream(
  stream: ShardStream,
  clock: Clock,
  claim: StreamTakeoverRequest,
): Promise<ClaimedStreamTail> {
  const startedAt = clock.monotonic();
  let placedAt = 0;
  let problem: unknown;
  for (let retries = 0; ;) {
    try {
      const tail = await readStreamTail(stream, clock);
      const own = ownFence(tail, claim);
      if (own !== undefined && isVoidFull(tail)) return { ...tail, fence: own };
      if (own === undefined) assertNotFenced(stream, tail, { ...claim, placedAt });
      if (!isVoidFull(tail)) {
        if (await fillVoid(stream, tail)) continue;
      } else if (placedAt === 0 && (await placeFence(stream, tail, claim))) {
        placedAt = tail.lastSequence + 1;
        continue;
      }
    } catch (error) {
      if (!isTransientReadError(error) || stream.isClosed()) throw error;
      problem = error;
    }
    if (clock.monotonic() - startedAt > takeOverMsMax) throw unavailableError(stream, problem);
    await sleep(clock, backoffMs(backoff, retries++));
  }
}

function ownFence(
  { fence }: StreamTail,
  { writer }: StreamTakeoverRequest,
): WriterFence | undefined {
  return fence !== undefined && Buffer.compare(fence.writer, writer) === 0 ? fence : undefined;
}

function isVoidFull(tail: StreamTail): boolean {
  return (
    tail.fenceSequence === 0 || tail.lastSequence >= tail.fenceSequence + SEQUENCES_PER_FENCE - 1
  );
}

function assertNotFenced(
  stream: ShardStream,
  tail: StreamTail,
  claim: StreamTakeoverRequest & { readonly placedAt: number },
): void {
  const epochInLog = Math.max(tail.fence?.epoch ?? 0, tail.head?.record.epoch ?? 0);
  // The newest takeover message (fence) is not ours. Its writer has won if it came after our own
  // fence or the expected one, or if it has a higher epoch.
  const isOvertaken =
    (claim.placedAt > 0 && tail.lastSequence >= claim.placedAt) ||
    epochInLog > claim.epoch ||
    (claim.expectedFence !== undefined && tail.fenceSequence > claim.expectedFence);
  if (isOvertaken) throw writerFencedError(stream, { epoch: claim.epoch, epochInLog });
}

/**
 * Returns the error for a stream that has a newer writer. The log must be reopened with a newer
 * epoch.
 */
export function writerFencedError(
  stream: ShardStream,
  details: { readonly epoch: Epoch; readonly epochInLog?: number },
): CronosError {
  const by = details.epochInLog === undefined ? "" : ` of epoch ${details.epochInLog}`;
  return new CronosError(
    "FENCED",
    `Cannot write to stream ${stream.name} in epoch ${details.epoch}: another writer${by} has it`,
    { details: { stream: stream.name, ...details } },
  );
}

/**
 * Publishes our takeover message (fence). Returns false if that was not confirmed; reading the end
 * of the stream again then shows whether it was stored.
 */
async function placeFence(
  stream: ShardStream,
  tail: StreamTail,
  claim: StreamTakeoverRequest,
): Promise<boolean> {
  const { head, lastSequence } = tail;
  const sequence = lastSequence + 1;
  const end = (head === undefined ? claim.begin : undefined) ?? lastRecordIndexAndCrc(tail);
  const fence = encodeFence({
    sequence,
    previous: tail.fenceSequence,
    nextIndex: logIndex(end.index + 1),
    headSequence: head?.sequence ?? 0,
    headCrc: end.crc,
    epoch: claim.epoch,
    writer: claim.writer,
  });
  const outcome = await stream.publish(sequence, 0, fence);
  if (outcome.kind === "refused") throw outcome.error;
  return outcome.kind === "stored";
}

/**
 * Fills the remaining positions that are reserved after a takeover message (fence) with empty
 * messages. Returns whether the first one was confirmed as stored.
 */
async function fillVoid(stream: ShardStream, tail: StreamTail): Promise<boolean> {
  const nothing = new Uint8Array(0);
  const outcomes = [];
  const end = tail.fenceSequence + SEQUENCES_PER_FENCE;
  for (let sequence = tail.lastSequence + 1; sequence < end; sequence++) {
    outcomes.push(stream.publish(sequence, 0, nothing));
  }
  const first = must((await Promise.all(outcomes))[0]);
  if (first.kind === "refused") throw first.error;
  return first.kind === "stored";
}

function unavailableError(stream: ShardStream, cause: unknown): CronosError {
  return new CronosError(
    "UNAVAILABLE",
    `Cannot take stream ${stream.name} over: no answer within ${takeOverMsMax} ms`,
    { cause, details: { stream: stream.name } },
  );
}
