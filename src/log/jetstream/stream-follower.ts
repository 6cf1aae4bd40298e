/**
 * Follows the log in a stream that another node writes. It never places a fence, so the writer does
 * not notice; it follows the fences of new writers.
 *
 *   finding ── where record `from` is, or will be ──> reading ── messages ──> records
 *      ^                                                  │
 *      └── one is missing, no answer, silence ────────────┘
 *
 * Every message is checked as when the log is opened: a record must be under the newest fence and
 * continue the chain, and a fence must continue the list of fences. What is read was committed: a
 * server shows no message before a majority has it.
 */
import { CronosError, isCronosError, toCronosError } from "../../base/errors.ts";
import { logIndex } from "../../base/ids.ts";
import type { LogIndex } from "../../base/ids.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep, within } from "../../ports/sleep.ts";
import type { LogRecord } from "../log.ts";
import { fenceSpan } from "./fence.ts";
import { runsOfTail } from "./fenced-runs.ts";
import { fenceOf, isFence, recordOf, streamCorruption, successionProblem } from "./message.ts";
import type { PlacedRecord } from "./message.ts";
import { compareHistory, endsEarly, markOf } from "./own-history.ts";
import type { OwnHistory } from "./own-history.ts";
import { feedSilenceMsMax } from "./shard-stream.ts";
import type { MessageFeed, ShardStream, StreamMessage } from "./shard-stream.ts";
import { endOfLog, readTail } from "./stream-tail.ts";

const RETRY_MS = 200;
/** How long the stream may seem to end before the record that is wanted: a server was behind. */
const BEHIND_MS_MAX = 10_000;

export interface StreamFollowerOptions {
  readonly stream: ShardStream;
  readonly clock: Clock;
  /** The first record to read. It need not be there yet, but all before it. */
  readonly from: LogIndex;
  /** With it, only a stream that continues these records is followed: see hasDiverged(). */
  readonly history?: OwnHistory | undefined;
  /** Called when the stream is found to continue them. */
  readonly onFound?: () => void;
}

/** Where the next message is expected, and what it must follow. */
interface Place {
  sequence: number;
  /** Sequence of the newest fence; 0 before the first. */
  fence: number;
  index: number;
  before: PlacedRecord | undefined;
}

/** Records arrive when they are committed, and are never withdrawn. */
export class StreamFollower {
  readonly #options: StreamFollowerOptions;
  #from: LogIndex;
  #place: Place | undefined;
  #feed: MessageFeed | undefined;
  #behindSince: number | undefined;
  /** The newest message that the stream was known to have when the feed was last quiet. */
  #endAtQuiet = 0;
  #mustFind = false;
  #isClosed = false;
  #endSearch: (() => void) | undefined;

  constructor(options: StreamFollowerOptions) {
    this.#options = options;
    this.#from = options.from;
  }

  /**
   * The records behind the last ones, in order; none when none came for a while, or no server
   * answered. Throws OUT_OF_RANGE when they were trimmed (rows must come from another node then)
   * and CORRUPTION.
   */
  async next(): Promise<readonly LogRecord[]> {
    const { clock } = this.#options;
    if (this.#isClosed) return [];
    if (this.#mustFind) this.#forgetPlace();
    try {
      const place = (this.#place ??= await this.#findUnlessClosed());
      if (this.isClosed) return [];
      if (place === undefined) return await this.#pause();
      this.#options.onFound?.();
      this.#feed ??= this.#options.stream.follow(place.sequence);
      const messages = await within(clock, feedSilenceMsMax, this.#feed.next());
      const { stream } = this.#options;
      if (messages === undefined) this.#reopen();
      else if (messages.length === 0) this.#quiet(stream, place);
      return messages === undefined ? [] : await this.#records(stream, place, messages);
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

  /** Also ends a next() that waits. Harmless when repeated. */
  close(): void {
    this.#isClosed = true;
    this.#endSearch?.();
    this.#reopen();
  }

  #forgetPlace(): void {
    this.#reopen();
    this.#from = logIndex(this.#place?.index ?? this.#from);
    this.#place = undefined;
    this.#mustFind = false;
  }

  #reopen(): void {
    this.#feed?.close();
    this.#feed = undefined;
  }

  /**
   * A server may answer for ever that there is nothing new, though there is: nats-server 2.9.10
   * does at times after failures. What was there when it was last quiet must have come by now.
   */
  #quiet(stream: ShardStream, place: Place): void {
    if (this.#isClosed) return;
    if (this.#endAtQuiet >= place.sequence) this.#reopen();
    const { sequence } = place;
    const looked = stream.state().then(({ lastSequence }) => {
      this.#endAtQuiet = lastSequence;
      // Messages that were read are gone, or that server is behind: the search finds out.
      this.#mustFind ||= lastSequence < sequence - 1;
    });
    // Not waited for: without an answer there is nothing new either.
    looked.catch(() => undefined);
  }

  async #pause(): Promise<readonly LogRecord[]> {
    await sleep(this.#options.clock, RETRY_MS);
    return [];
  }

  /** A takeover waits for the follower to end, and the search may take as long as an election. */
  #findUnlessClosed(): Promise<Place | undefined> {
    return new Promise((resolve, reject) => {
      this.#endSearch = () => resolve(undefined);
      this.#find().then(resolve, reject);
    });
  }

  /** Undefined: the server that answered does not know of the records before yet. */
  async #find(): Promise<Place | undefined> {
    const { stream, clock, history } = this.#options;
    const from = this.#from;
    try {
      const tail = await readTail(stream, clock);
      const head = endOfLog(tail).index;
      const runs = await runsOfTail(stream, clock, tail);
      const own = history?.newest;
      const found = own && (await compareHistory(own, { stream, clock, tail, runs }));
      if (found === "shorter" || from > head + 1) {
        return this.#isBehind(Math.max(own?.index ?? 0, from - 1), head);
      }
      this.#behindSince = undefined;
      if (runs === undefined) return { sequence: 1, fence: 0, index: from, before: undefined };
      if (from < runs.first) throw trimmed(stream, from, runs.first);
      const { sequence: fence } = runs.runOf(from);
      return { sequence: runs.sequenceOf(from), fence, index: from, before: undefined };
    } catch (error) {
      // A message that was there a moment ago: the log was trimmed meanwhile.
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
    throw endsEarly(stream, index, head);
  }

  async #records(
    stream: ShardStream,
    place: Place,
    messages: readonly StreamMessage[],
  ): Promise<LogRecord[]> {
    const records: LogRecord[] = [];
    for (const message of messages) {
      if (message.sequence < place.sequence) continue;
      if (message.sequence > place.sequence) {
        this.#reopen();
        if (records.length === 0) await this.#assertKept(stream, place);
        break;
      }
      const record = follow(stream, place, message);
      if (record === undefined) continue;
      this.#options.history?.add(markOf(record));
      records.push(record.record);
    }
    return records;
  }

  /** Messages were left out: on their way, and they are read again; or by a trim, for good. */
  async #assertKept(stream: ShardStream, place: Place): Promise<void> {
    const { firstSequence } = await stream.state();
    if (firstSequence > place.sequence) throw trimmed(stream, place.index, undefined);
  }
}

/** Takes the message at the place and moves on; the record, if it is one. */
function follow(
  stream: ShardStream,
  place: Place,
  message: StreamMessage,
): PlacedRecord | undefined {
  const { sequence } = message;
  place.sequence++;
  // Messages in the void after a fence are no records.
  if (place.fence > 0 && sequence < place.fence + fenceSpan) return undefined;
  if (isFence(message)) {
    const fence = fenceOf(stream, message);
    // The log of a database that was there before: its rows are on another node.
    if (fence.headSequence === 0 && fence.nextIndex > place.index) {
      throw trimmed(stream, place.index, fence.nextIndex);
    }
    const isNext =
      fence.previous === place.fence &&
      fence.nextIndex === place.index &&
      (place.before === undefined || fence.headCrc === place.before.crc);
    if (!isNext) {
      const expected = `fence ${place.fence} and record ${place.index - 1}`;
      throw streamCorruption(stream.name, sequence, `the fence does not follow ${expected}`);
    }
    place.fence = sequence;
    return undefined;
  }
  const record = recordOf(stream, message);
  const problem = recordProblem(record, place);
  if (problem !== undefined) throw streamCorruption(stream.name, sequence, problem);
  place.before = record;
  place.index++;
  return record;
}

function recordProblem(record: PlacedRecord, place: Place): string | undefined {
  if (record.fence !== place.fence) {
    return `record under the fence at ${record.fence}, where that at ${place.fence} holds`;
  }
  if (place.before !== undefined) return successionProblem(record, place.before);
  const { index } = record.record;
  return index === place.index ? undefined : `record ${index}, expected ${place.index}`;
}

function trimmed(stream: ShardStream, from: number, first: number | undefined): CronosError {
  const state = first === undefined ? "it was trimmed" : `the log starts at ${first}`;
  return new CronosError(
    "OUT_OF_RANGE",
    `Cannot read record ${from} of stream ${stream.name}: ${state}`,
    { details: { stream: stream.name, from, first } },
  );
}
