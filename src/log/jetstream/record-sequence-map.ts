/**
 * Maps record indexes to stream sequences. The records between two fences form a run with
 * consecutive indexes and sequences; each fence shifts the mapping by `SEQUENCES_PER_FENCE`:
 *
 *   sequence   1      17 18 19     20      36 37 38 ...
 *            [fence]   1  2  3   [fence]    4  5  6           runs: {1, from 1}, {20, from 4}
 *
 * The runs are not stored. They are derived from the fences, which `previous` links into a list.
 * There is one run for each time the log was opened for writing since the oldest record.
 */
import { must } from "../../base/assert.ts";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import { retry } from "../../ports/backoff.ts";
import type { Clock } from "../../ports/clock.ts";
import { SEQUENCES_PER_FENCE } from "./fence.ts";
import type { WriterFence } from "./fence.ts";
import { fetchMessage, isTransientReadError } from "./fetch-message.ts";
import { decodeFenceMessage, isFenceMessage, decodeRecordMessage } from "./message.ts";
import type { StreamRecord } from "./message.ts";
import type { ShardStream, StreamMessage } from "./shard-stream.ts";
import { streamSequenceOfRecord } from "./stream-tail.ts";
import type { StreamTail } from "./stream-tail.ts";

/** How long reading the oldest message is retried. This matches the timeout of a takeover. */
const retryMsMax = 30_000;
const retryDelayMs = 100;

/** The consecutive records between one fence (a writer's takeover message) and the next. */
export interface FencedRecordRange {
  /** The stream sequence of the writer's takeover message (fence) that precedes these records. */
  readonly sequence: number;
  /** The index of the first record after the writer's takeover message. */
  readonly nextIndex: LogIndex;
}

/**
 * Maps record indexes to stream sequences. It keeps one range of records (a run) per writer
 * takeover, oldest first, and the oldest index that has not been trimmed.
 */
export class RecordSequenceMap {
  #runs: FencedRecordRange[];
  #first: LogIndex;

  constructor(runs: readonly FencedRecordRange[], first: LogIndex) {
    this.#runs = [...runs];
    this.#first = first;
  }

  get first(): LogIndex {
    return this.#first;
  }

  /** The newest writer's range of records, to which new records are appended. */
  get newest(): FencedRecordRange {
    return must(this.#runs.at(-1), "A stream that was taken over has a fence");
  }

  get count(): number {
    return this.#runs.length;
  }

  /** Returns the range of records between two writer takeovers that contains record `index`. */
  runOf(index: LogIndex): FencedRecordRange {
    return must(
      this.#runs.findLast((run) => run.nextIndex <= index),
      `Record ${index} is before the oldest run`,
    );
  }

  sequenceOf(index: LogIndex): number {
    return streamSequenceOfRecord(this.runOf(index), index);
  }

  /**
   * Returns the index of the last record in the range `run`, or undefined for the newest range,
   * which still grows.
   */
  lastOf(run: FencedRecordRange): LogIndex | undefined {
    const next = this.#runs[this.#runs.indexOf(run) + 1];
    return next === undefined ? undefined : logIndex(next.nextIndex - 1);
  }

  /** Starts a new range of records after a writer has taken over the stream. */
  add(run: FencedRecordRange): void {
    this.#runs.push(run);
  }

  /** Drops the ranges that end before record `first`, after their records were purged. */
  trim(first: LogIndex): void {
    const oldest = this.runOf(first);
    this.#runs = this.#runs.slice(this.#runs.indexOf(oldest));
    this.#first = first;
  }
}

/**
 * Loads the mapping from record indexes to stream sequences for a reader, even if the newest
 * writer's takeover message (fence) was trimmed. Returns undefined for a new stream.
 */
export async function loadRecordSequenceMapFromTail(
  stream: ShardStream,
  clock: Clock,
  { fence, head }: StreamTail,
): Promise<RecordSequenceMap | undefined> {
  if (fence !== undefined) return loadRecordSequenceMap(stream, clock, fence);
  if (head === undefined) return undefined;
  const oldest = decodeRecordMessage(stream, await oldestMessage(stream, clock));
  return new RecordSequenceMap([runOfRecord(head)], oldest.record.index);
}

/**
 * Loads the mapping from record indexes to stream sequences. Each writer's takeover message (fence)
 * links to the previous one, and these links are followed back to the oldest that has not been
 * trimmed.
 */
export async function loadRecordSequenceMap(
  stream: ShardStream,
  clock: Clock,
  newest: WriterFence,
): Promise<RecordSequenceMap> {
  const oldest = await oldestMessage(stream, clock);
  const fences = [newest];
  // Walk back through the takeover messages (fences) until one has no records before it, or its
  // predecessor was trimmed.
  for (let fence = newest; fence.headSequence > 0 && fence.previous >= oldest.sequence;) {
    fence = decodeFenceMessage(stream, await fetchMessage(stream, clock, fence.previous));
    fences.unshift(fence);
  }
  const runs: FencedRecordRange[] = fences.map(({ sequence, nextIndex }) => ({
    sequence,
    nextIndex,
  }));
  // If the stream still begins with a takeover message (fence), it was never trimmed. The log then
  // starts after the oldest fence collected above.
  if (isFenceMessage(oldest)) return new RecordSequenceMap(runs, must(fences[0]).nextIndex);
  // The stream was trimmed. If that removed the takeover message (fence) before the oldest record,
  // reconstruct the start of that writer's range from the record itself.
  const record = decodeRecordMessage(stream, oldest);
  if (must(runs[0]).sequence !== record.fence) runs.unshift(runOfRecord(record));
  return new RecordSequenceMap(runs, record.record.index);
}

/**
 * Fetches the oldest message. Retries if there is no reply, as during a leader election, or if a
 * lagging server reports a message that was already purged.
 */
function oldestMessage(stream: ShardStream, clock: Clock): Promise<StreamMessage> {
  const isTransient = (error: unknown): boolean =>
    isTransientReadError(error) && !stream.isClosed();
  return retry(clock, { firstMs: retryDelayMs, forMs: retryMsMax, isTransient }, async () => {
    const { firstSequence } = await stream.state();
    return fetchMessage(stream, clock, firstSequence);
  });
}

function runOfRecord({ sequence, fence, record }: StreamRecord): FencedRecordRange {
  return {
    sequence: fence,
    nextIndex: logIndex(record.index - (sequence - fence - SEQUENCES_PER_FENCE)),
  };
}
