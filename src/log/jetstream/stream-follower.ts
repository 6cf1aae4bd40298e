/**
 * Tails a log that another node writes. The follower never places a fence, so it does not disturb
 * the writer, and it continues across the fences of new writers.
 *
 *   searching ── found the sequence of record `from` ──> reading ── messages ──> records
 *      ^                                                    │
 *      └── gap, no reply or stalled feed ───────────────────┘
 *
 * Every message is checked as when the log is opened: a record must belong to the newest fence and
 * continue the chain, and a fence must link to the previous fence. Everything read is committed,
 * because servers return a message only once a majority has it.
 */
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep, awaitWithTimeout } from "../../ports/sleep.ts";
import type { LogRecord } from "../log.ts";
import { SEQUENCES_PER_FENCE } from "./fence.ts";
import { loadRecordSequenceMapFromTail } from "./record-sequence-map.ts";
import {
  decodeFenceMessage,
  isFenceMessage,
  decodeRecordMessage,
  streamCorruptionError,
  findRecordChainError,
} from "./message.ts";
import type { StreamRecord } from "./message.ts";
import {
  compareHistoryWithStream,
  streamEndsEarlyError,
  recordIdentityOf,
} from "./local-history.ts";
import type { LocalRecordHistory } from "./local-history.ts";
import { FEED_SILENCE_MS_MAX } from "./shard-stream.ts";
import type { MessageFeed, ShardStream, StreamMessage } from "./shard-stream.ts";
import { lastRecordIndexAndCrc, readStreamTail } from "./stream-tail.ts";

const RETRY_MS = 200;
/**
 * How long the stream may appear to end before the wanted record, as on a lagging NATS server,
 * before the records count as lost.
 */
const BEHIND_MS_MAX = 10_000;

export interface StreamFollowerOptions {
  readonly stream: ShardStream;
  readonly clock: Clock;
  /**
   * The first record to read. It need not exist yet, but all earlier records must have been
   * written.
   */
  readonly from: LogIndex;
  /**
   * Tracks the records that this node has applied. If set, following fails if the stream has lost
   * or replaced any of them.
   */
  readonly history?: LocalRecordHistory | undefined;
  /**
   * Called when the start position is found and the stream is confirmed to match the records that
   * this node has applied. `head` is the newest record that the stream had then.
   */
  readonly onFound?: (head: number) => void;
}

/**
 * The sequence of the next expected message, and the record and the writer's takeover message
 * (fence) that it must follow.
 */
interface FollowPosition {
  sequence: number;
  /** The stream sequence of the newest writer's takeover message (fence), or 0 before the first. */
  fence: number;
  index: number;
  before: StreamRecord | undefined;
}

/** Reads the committed records of a log that another node writes. They are never rolled back. */
export class StreamFollower {
  readonly #options: StreamFollowerOptions;
  #from: LogIndex;
  #position: FollowPosition | undefined;
  #feed: MessageFeed | undefined;
  #behindSince: number | undefined;
  #foundHead = 0;
  /**
   * The stream's last sequence at the time when the NATS consumer last reported that it had no new
   * messages.
   */
  #endAtQuiet = 0;
  #mustFind = false;
  #isClosed = false;
  #endSearch: (() => void) | undefined;

  constructor(options: StreamFollowerOptions) {
    this.#options = options;
    this.#from = options.from;
  }

  /**
   * Returns the next records in order, or an empty array if the stream is idle or no NATS server
   * replied. Throws CORRUPTION, or OUT_OF_RANGE if the records were trimmed, in which case the node
   * must copy another node's data.
   */
  async next(): Promise<readonly LogRecord[]> {
    const { clock } = this.#options;
    if (this.#isClosed) return [];
    if (this.#mustFind) this.#resetPosition();
    try {
      const followPosition = (this.#position ??= await this.#findUnlessClosed());
      if (this.isClosed) return [];
      if (followPosition === undefined) return await this.#pause();
      this.#options.onFound?.(this.#foundHead);
      this.#feed ??= this.#options.stream.follow(followPosition.sequence);
      const messages = await awaitWithTimeout(clock, FEED_SILENCE_MS_MAX, this.#feed.next());
      const { stream } = this.#options;
      if (messages === undefined) this.#reopen();
      else if (messages.length === 0) this.#checkIdleFeed(stream, followPosition);
      return messages === undefined ? [] : await this.#records(stream, followPosition, messages);
    } catch (error) {
      const { code } = toCronosError(error);
      if (code !== "UNAVAILABLE" || this.#options.stream.isClosed()) throw error;
      this.#reopen();
      return this.#pause();
    }
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Closes the follower and ends any pending next(). It is safe to call more than once. */
  close(): void {
    this.#isClosed = true;
    this.#endSearch?.();
    this.#reopen();
  }

  #resetPosition(): void {
    this.#reopen();
    this.#from = logIndex(this.#position?.index ?? this.#from);
    this.#position = undefined;
    this.#mustFind = false;
  }

  #reopen(): void {
    this.#feed?.close();
    this.#feed = undefined;
  }

  /**
   * Recreates a NATS consumer that reports no new messages although it has not delivered those that
   * existed at the previous check. After failures, nats-server 2.9.10 sometimes gets stuck in that
   * state.
   */
  #checkIdleFeed(stream: ShardStream, followPosition: FollowPosition): void {
    if (this.#isClosed) return;
    if (this.#endAtQuiet >= followPosition.sequence) this.#reopen();
    const { sequence } = followPosition;
    const looked = stream.state().then(({ lastSequence }) => {
      this.#endAtQuiet = lastSequence;
      // If the stream ends before our position, search for that position again, to learn whether
      // messages were lost or this server is lagging.
      this.#mustFind ||= lastSequence < sequence - 1;
    });
    // Ignore a failure of this background request. It is repeated the next time that no messages
    // arrive.
    looked.catch(() => undefined);
  }

  async #pause(): Promise<readonly LogRecord[]> {
    await sleep(this.#options.clock, RETRY_MS);
    return [];
  }

  /**
   * Searches for the start position, but stops waiting on close(). The search can take as long as a
   * NATS election, and this node cannot become the leader until its follower has stopped.
   */
  #findUnlessClosed(): Promise<FollowPosition | undefined> {
    return new Promise((resolve, reject) => {
      this.#endSearch = () => resolve(undefined);
      this.#find().then(resolve, reject);
    });
  }

  /**
   * Finds where to start reading. Returns undefined if the replying server lacks the earlier
   * records.
   */
  async #find(): Promise<FollowPosition | undefined> {
    const { stream, clock, history } = this.#options;
    const from = this.#from;
    try {
      const tail = await readStreamTail(stream, clock);
      const head = lastRecordIndexAndCrc(tail).index;
      const runs = await loadRecordSequenceMapFromTail(stream, clock, tail);
      const own = history?.newest;
      const found = own && (await compareHistoryWithStream(own, { stream, clock, tail, runs }));
      if (found === "shorter" || from > head + 1) {
        return this.#isBehind(Math.max(own?.index ?? 0, from - 1), head);
      }
      this.#behindSince = undefined;
      this.#foundHead = head;
      if (runs === undefined) return { sequence: 1, fence: 0, index: from, before: undefined };
      if (from < runs.first) throw trimmedError(stream, from, runs.first);
      const { sequence: fence } = runs.runOf(from);
      return { sequence: runs.sequenceOf(from), fence, index: from, before: undefined };
    } catch (error) {
      // The log was trimmed during the search, so try again.
      if (isCronosError(error, "OUT_OF_RANGE") && error.details["sequence"] !== undefined) {
        return undefined;
      }
      throw error;
    }
  }

  #isBehind(index: number, head: number): undefined {
    const { stream, clock } = this.#options;
    this.#behindSince ??= clock.monotonic();
    if (clock.monotonic() - this.#behindSince < BEHIND_MS_MAX) return undefined;
    throw streamEndsEarlyError(stream, index, head);
  }

  async #records(
    stream: ShardStream,
    followPosition: FollowPosition,
    messages: readonly StreamMessage[],
  ): Promise<LogRecord[]> {
    const records: LogRecord[] = [];
    for (const message of messages) {
      if (message.sequence < followPosition.sequence) continue;
      if (message.sequence > followPosition.sequence) {
        this.#reopen();
        if (records.length === 0) await this.#checkGap(stream, followPosition);
        break;
      }
      const record = follow(stream, followPosition, message);
      if (record === undefined) continue;
      this.#options.history?.add(recordIdentityOf(record));
      records.push(record.record);
    }
    return records;
  }

  /**
   * Searches for the position again if a gap in the received messages was caused by trimming the
   * log. The wanted record may still exist at a later sequence, after a new writer's fence, and it
   * then shows whether this node has lost records. Messages lost in transit are simply read again.
   */
  async #checkGap(stream: ShardStream, followPosition: FollowPosition): Promise<void> {
    const { firstSequence } = await stream.state();
    this.#mustFind ||= firstSequence > followPosition.sequence;
  }
}

/**
 * Verifies the next message and advances `followPosition`. Returns the record if the message is
 * one.
 */
function follow(
  stream: ShardStream,
  followPosition: FollowPosition,
  message: StreamMessage,
): StreamRecord | undefined {
  const { sequence } = message;
  followPosition.sequence++;
  // Skip the positions that are reserved after a writer's takeover message (fence). They never hold
  // valid records.
  if (followPosition.fence > 0 && sequence < followPosition.fence + SEQUENCES_PER_FENCE)
    return undefined;
  if (isFenceMessage(message)) {
    const fence = decodeFenceMessage(stream, message);
    // If the stream starts after the wanted record, as for a database migrated from a standalone
    // server, report the record as trimmed. This node then copies the earlier data from another
    // node.
    if (fence.headSequence === 0 && fence.nextIndex > followPosition.index) {
      throw trimmedError(stream, followPosition.index, fence.nextIndex);
    }
    const isNext =
      fence.previous === followPosition.fence &&
      fence.nextIndex === followPosition.index &&
      (followPosition.before === undefined || fence.headCrc === followPosition.before.crc);
    if (!isNext) {
      const expected = `fence ${followPosition.fence} and record ${followPosition.index - 1}`;
      throw streamCorruptionError(stream.name, sequence, `the fence does not follow ${expected}`);
    }
    followPosition.fence = sequence;
    return undefined;
  }
  const record = decodeRecordMessage(stream, message);
  const problem = recordProblem(record, followPosition);
  if (problem !== undefined) throw streamCorruptionError(stream.name, sequence, problem);
  followPosition.before = record;
  followPosition.index++;
  return record;
}

function recordProblem(record: StreamRecord, followPosition: FollowPosition): string | undefined {
  if (record.fence !== followPosition.fence) {
    return `record under the fence at ${record.fence}, where that at ${followPosition.fence} holds`;
  }
  if (followPosition.before !== undefined)
    return findRecordChainError(record, followPosition.before);
  const { index } = record.record;
  return index === followPosition.index
    ? undefined
    : `record ${index}, expected ${followPosition.index}`;
}

function trimmedError(stream: ShardStream, from: number, first: number): CronosError {
  return new CronosError(
    "OUT_OF_RANGE",
    `Cannot read record ${from} of stream ${stream.name}: the log starts at ${first}`,
    { details: { stream: stream.name, from, first } },
  );
}
