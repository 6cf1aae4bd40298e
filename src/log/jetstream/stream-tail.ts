/**
 * Finds the end of the log in its stream: the newest record and the newest fence.
 *
 * The last message of the stream is one of:
 *
 *   a record          ... fence | void × 15 | 41, 42      the head is 42; it names its fence
 *   part of a fence   ... 41, 42 | fence | void × k       the fence names its head, 42
 *
 * It is therefore enough to read the newest `SEQUENCES_PER_FENCE` messages. If they include a
 * fence, the log ends before the fence and all later messages are void. Otherwise they end with
 * records, which are verified as a chain.
 */
import type { Clock } from "../../ports/clock.ts";
import { SEQUENCES_PER_FENCE } from "./fence.ts";
import type { WriterFence } from "./fence.ts";
import { fetchMessage, fetchMessages } from "./fetch-message.ts";
import {
  decodeFenceMessage,
  isFenceMessage,
  decodeRecordMessage,
  streamCorruptionError,
  findRecordChainError,
} from "./message.ts";
import type { StreamRecord } from "./message.ts";
import type { ShardStream, StreamMessage } from "./shard-stream.ts";

export interface StreamTail {
  readonly firstSequence: number;
  readonly lastSequence: number;
  /** The stream sequence of the newest writer's takeover message (fence), or 0 in a new stream. */
  readonly fenceSequence: number;
  /**
   * The newest writer's takeover message (fence). It is undefined in a new stream, or if it was
   * trimmed.
   */
  readonly fence: WriterFence | undefined;
  /** The newest record; undefined when there was none yet. */
  readonly head: StreamRecord | undefined;
}

/**
 * The index and checksum of a record. The next record includes this checksum, which links the two.
 */
export interface RecordIndexAndCrc {
  readonly index: number;
  readonly crc: number;
}

/**
 * Returns the newest record's index and checksum. If the stream has no records, they come from the
 * newest takeover message (fence), which states where the log starts.
 */
export function lastRecordIndexAndCrc({
  head,
  fence,
}: Pick<StreamTail, "head" | "fence">): RecordIndexAndCrc {
  if (head !== undefined) return { index: head.record.index, crc: head.crc };
  return { index: (fence?.nextIndex ?? 1) - 1, crc: fence?.headCrc ?? 0 };
}

/**
 * Reads the stream's newest record and the newest writer's takeover message (fence). Throws
 * CORRUPTION or UNAVAILABLE.
 */
export async function readStreamTail(stream: ShardStream, clock: Clock): Promise<StreamTail> {
  const { firstSequence, lastSequence } = await stream.state();
  const bounds = { firstSequence, lastSequence };
  if (lastSequence === 0) {
    return { ...bounds, fenceSequence: 0, fence: undefined, head: undefined };
  }
  const newest = await readNewest(stream, clock, bounds);
  if (newest.length === 0) {
    throw streamCorruptionError(stream.name, lastSequence, "the newest message was purged");
  }
  const fenceMessage = newest.find(isFenceMessage);
  if (fenceMessage !== undefined) {
    const fence = decodeFenceMessage(stream, fenceMessage);
    const head = await headOfFence(stream, clock, fence);
    return { ...bounds, fenceSequence: fence.sequence, fence, head };
  }
  const head = verifyRecords(stream, newest);
  const fence = await fenceOfHead(stream, clock, { head, firstSequence });
  return { ...bounds, fenceSequence: head.fence, fence, head };
}

/** Returns the stream sequence of record `index`, given its writer's takeover message (fence). */
export function streamSequenceOfRecord(
  fence: { readonly sequence: number; readonly nextIndex: number },
  index: number,
): number {
  return fence.sequence + SEQUENCES_PER_FENCE + (index - fence.nextIndex);
}

async function readNewest(
  stream: ShardStream,
  clock: Clock,
  bounds: { readonly firstSequence: number; readonly lastSequence: number },
): Promise<StreamMessage[]> {
  const to = bounds.lastSequence;
  const from = Math.max(bounds.firstSequence, to - SEQUENCES_PER_FENCE + 1);
  const newest: StreamMessage[] = [];
  for await (const message of fetchMessages(stream, clock, { from, to })) newest.push(message);
  return newest;
}

/**
 * Verifies that each record among the newest messages follows its predecessor by index and
 * checksum, and returns the last record.
 */
function verifyRecords(stream: ShardStream, newest: readonly StreamMessage[]): StreamRecord {
  let head: StreamRecord | undefined;
  const fence = newest.at(-1)?.fence ?? 0;
  for (const message of newest) {
    // Skip the positions that are reserved after the writer's takeover message (fence). They never
    // hold valid records.
    if (message.sequence < fence + SEQUENCES_PER_FENCE) continue;
    const record = decodeRecordMessage(stream, message);
    const problem = head === undefined ? undefined : findRecordChainError(record, head);
    if (problem !== undefined) throw streamCorruptionError(stream.name, message.sequence, problem);
    head = record;
  }
  if (head !== undefined && head.fence === fence) return head;
  const at = newest.at(-1)?.sequence ?? 0;
  throw streamCorruptionError(
    stream.name,
    at,
    "the last message is neither a record nor near a fence",
  );
}

async function headOfFence(
  stream: ShardStream,
  clock: Clock,
  fence: WriterFence,
): Promise<StreamRecord | undefined> {
  if (fence.headSequence === 0) return undefined;
  const head = decodeRecordMessage(stream, await fetchMessage(stream, clock, fence.headSequence));
  if (head.crc !== fence.headCrc || head.record.index !== fence.nextIndex - 1) {
    const problem = `it is not the record that the fence at ${fence.sequence} names`;
    throw streamCorruptionError(stream.name, head.sequence, problem);
  }
  return head;
}

/**
 * Returns the takeover message (fence) of the newest record's writer, or undefined if it was
 * trimmed.
 */
async function fenceOfHead(
  stream: ShardStream,
  clock: Clock,
  { head, firstSequence }: { head: StreamRecord; firstSequence: number },
): Promise<WriterFence | undefined> {
  if (head.fence < firstSequence) return undefined;
  const fence = decodeFenceMessage(stream, await fetchMessage(stream, clock, head.fence));
  if (streamSequenceOfRecord(fence, head.record.index) === head.sequence) return fence;
  const problem = `record ${head.record.index} is out of place under the fence at ${head.fence}`;
  throw streamCorruptionError(stream.name, head.sequence, problem);
}
