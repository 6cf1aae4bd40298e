/**
 * Implements the Log on a NATS JetStream stream. It is replicated and safe against a deposed
 * leader.
 *
 *   append ──> AppendQueue (append-queue.ts) ──> ShardStream ──> three servers
 *   open, recover ──> takeOverStream (take-over.ts): places a fence, after which only we write
 *   read, trim ──> RecordSequenceMap (record-sequence-map.ts): index → sequence
 *
 * A failed append breaks the log until recover() succeeds. FENCED and CORRUPTION break it
 * permanently.
 *
 * Opening the log takes it over: the last process to open it with the highest epoch is the writer,
 * and the previous writer fails with FENCED. A record is durable when a majority of the servers has
 * it. docs/design/formats/jetstream.md describes the bytes and the server settings, and
 * docs/design/log.md gives the reasons.
 */
import { assert } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { epoch, logIndex } from "../../base/ids.ts";
import type { Epoch, LogIndex } from "../../base/ids.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Random } from "../../ports/random.ts";
import { sleep } from "../../ports/sleep.ts";
import type { Log, LogRecordToAppend, LogRecord, LogStats } from "../log.ts";
import { chunksByteLength, encodeRecordHeader, recordHeaderBytes } from "../record.ts";
import { RECORD_BODY_BYTES_MAX } from "../segments/segment-appender.ts";
import { AppendQueue } from "./append-queue.ts";
import type { OutgoingRecord } from "./append-queue.ts";
import { SEQUENCES_PER_FENCE, WRITER_ID_BYTES } from "./fence.ts";
import { loadRecordSequenceMap } from "./record-sequence-map.ts";
import type { RecordSequenceMap } from "./record-sequence-map.ts";
import { decodeRecordMessage, streamCorruptionError } from "./message.ts";
import type { StreamRecord } from "./message.ts";
import { withMessageCache } from "./message-cache.ts";
import {
  compareHistoryWithStream,
  streamEndsEarlyError,
  recordIdentityOf,
} from "./local-history.ts";
import type { LocalRecordHistory } from "./local-history.ts";
import { readRecords } from "./read-records.ts";
import type { ShardStream } from "./shard-stream.ts";
import { lastRecordIndexAndCrc } from "./stream-tail.ts";
import type { RecordIndexAndCrc } from "./stream-tail.ts";
import { takeOverStream } from "./take-over.ts";
import type { StreamTakeoverRequest, ClaimedStreamTail } from "./take-over.ts";

/** How long close() waits for appends whose outcome is still unknown. */
const closeMsMax = 5_000;

export interface JetstreamLogOptions {
  /** The leader's epoch. Opening fails with FENCED if the stream has a newer one. */
  readonly epoch: Epoch;
  readonly clock: Clock;
  readonly random: Random;
  readonly stream: ShardStream;
  /** Called when this process has permanently lost the ability to write the log. */
  readonly onEnd?: (cause: CronosError) => void;
  /** The index and checksum after which the log starts, if the stream has no records yet. */
  readonly begin?: RecordIndexAndCrc;
  /**
   * Tracks the records that this node has applied. If set, opening fails if the stream has lost or
   * replaced any of them.
   */
  readonly history?: LocalRecordHistory;
}

export interface JetstreamBackedLog extends Log {
  /** Closes the log without waiting. Appends in flight fail with an unknown outcome. */
  abandon(): void;
}

/** Opens the log and becomes the stream's only writer. Throws FENCED, CORRUPTION or UNAVAILABLE. */
export async function openJetstreamLog(options: JetstreamLogOptions): Promise<JetstreamBackedLog> {
  const { clock, history } = options;
  const stream = withMessageCache(options.stream);
  const writer = options.random.bytes(WRITER_ID_BYTES);
  const tail = await takeOverStream(stream, clock, {
    epoch: options.epoch,
    writer,
    expectedFence: undefined,
    begin: options.begin,
  });
  const runs = await loadRecordSequenceMap(stream, clock, tail.fence);
  const own = history?.newest;
  const found = own && (await compareHistoryWithStream(own, { stream, clock, tail, runs }));
  // Fail if the stream lacks records that this node has. A lagging NATS server cannot be the cause,
  // because the reply included the takeover message (fence) that we just wrote.
  if (own && found === "shorter")
    throw streamEndsEarlyError(stream, own.index, lastRecordIndexAndCrc(tail).index);
  if (tail.head !== undefined && found !== "trimmed") history?.add(recordIdentityOf(tail.head));
  return new JetstreamLog(options, tail, runs);
}

class JetstreamLog implements JetstreamBackedLog {
  readonly bodyBytesMax = RECORD_BODY_BYTES_MAX;
  readonly batchBytesMax: number;
  readonly inFlightMax = SEQUENCES_PER_FENCE;
  readonly #options: JetstreamLogOptions;
  readonly #runs: RecordSequenceMap;
  readonly #syncListeners: ((durationMs: number) => void)[] = [];
  #queue: AppendQueue;
  /** The newest durable record; time and epoch are 0 when there is none. */
  #head: { readonly index: number; readonly time: number; readonly epoch: Epoch };
  /**
   * `#headCrc` is the checksum of the newest durable record. `#tipCrc` is that of the newest
   * appended record, which may still be in flight.
   */
  #headCrc: number;
  #tipCrc: number;
  #tipIndex: number;
  #broken: CronosError | undefined;
  #claim: StreamTakeoverRequest | undefined;
  #isClosed = false;
  #syncCount = 0;

  constructor(options: JetstreamLogOptions, tail: ClaimedStreamTail, runs: RecordSequenceMap) {
    const { index, crc } = lastRecordIndexAndCrc(tail);
    this.#options = options;
    this.#runs = runs;
    this.batchBytesMax = options.stream.dataBytesMax - recordHeaderBytes;
    this.#head = tail.head?.record ?? { index, time: 0, epoch: epoch(0) };
    this.#headCrc = crc;
    this.#tipCrc = this.#headCrc;
    this.#tipIndex = this.#head.index;
    this.#queue = this.#newQueue();
  }

  get first(): LogIndex {
    return this.#runs.first;
  }

  get head(): LogIndex {
    return logIndex(this.#head.index);
  }

  get headTime(): number {
    return this.#head.time;
  }

  get headEpoch(): Epoch {
    return this.#head.epoch;
  }

  async append(record: LogRecordToAppend): Promise<void> {
    this.#assertOpen();
    if (this.#broken !== undefined) throw this.#broken;
    assert(
      record.index === this.#tipIndex + 1,
      () => `Record ${record.index} must be the one after ${this.#tipIndex}`,
    );
    assert(this.#queue.length < this.inFlightMax, "Too many appends are in flight");
    const bodyBytes = chunksByteLength(record.chunks);
    if (bodyBytes > this.bodyBytesMax) throw this.#tooLarge(bodyBytes);
    const header = encodeRecordHeader(record, this.#tipCrc);
    this.#tipIndex = record.index;
    this.#tipCrc = header.crc;
    await this.#queue.push({
      sequence: this.#runs.sequenceOf(record.index),
      index: record.index,
      time: record.time,
      epoch: record.epoch,
      crc: header.crc,
      data: Buffer.concat([header.bytes, ...record.chunks]),
    });
  }

  read(from: LogIndex): AsyncIterable<LogRecord> {
    this.#assertOpen();
    const { stream, clock } = this.#options;
    return plainRecords(readRecords(stream, clock, { runs: this.#runs, from, to: this.head }));
  }

  /**
   * Saves the index and checksum of the node's newest record, which must reach the disk before that
   * record's data does. The appends themselves need no sync, because a majority of the NATS servers
   * already has them.
   */
  async sync(): Promise<void> {
    await this.#options.history?.save();
  }

  async trim(before: LogIndex): Promise<void> {
    this.#assertOpen();
    // Keep the newest record, because the next open needs its time, epoch and crc.
    const first = logIndex(Math.min(before, this.#head.index));
    if (first <= this.#runs.first) return;
    const sequence = this.#runs.sequenceOf(first);
    // Skip the purge if the stream no longer has our newest record. NATS has then lost records, and
    // since a purge cannot be made conditional, it could remove those that a newer writer stored in
    // their place. The next append reports the loss.
    if (!(await this.#hasOwnHead())) return;
    await this.#options.stream.purgeBefore(sequence);
    if (first > this.#runs.first) this.#runs.trim(first);
  }

  async recover(): Promise<void> {
    this.#assertOpen();
    if (this.#broken === undefined) return;
    if (isPermanentFailure(this.#broken)) throw this.#broken;
    const { stream, clock, random } = this.#options;
    // Reuse the same writer id across attempts, so that we recognize our own takeover message
    // (fence) if an earlier attempt stored it without getting a reply.
    this.#claim ??= {
      epoch: this.#options.epoch,
      writer: random.bytes(WRITER_ID_BYTES),
      expectedFence: this.#runs.newest.sequence,
    };
    const tail = await takeOverStream(stream, clock, this.#claim).catch((error: unknown) => {
      throw this.#keepIfFenced(error);
    });
    this.#assertSameHead(tail);
    this.#runs.add(tail.fence);
    this.#tipIndex = this.#head.index;
    this.#tipCrc = this.#headCrc;
    this.#queue = this.#newQueue();
    this.#claim = undefined;
    this.#broken = undefined;
  }

  onSync(listener: (durationMs: number) => void): void {
    this.#syncListeners.push(listener);
  }

  async stats(): Promise<LogStats> {
    this.#assertOpen();
    const { stream } = this.#options;
    const { bytes } = await stream.state();
    return {
      firstIndex: this.first,
      headIndex: this.head,
      bytes,
      segments: [stream.name],
      indexEntries: this.#runs.count,
      syncCount: this.#syncCount,
    };
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await Promise.race([this.#queue.whenEmpty(), sleep(this.#options.clock, closeMsMax)]);
    this.#queue.giveUp();
  }

  abandon(): void {
    this.#isClosed = true;
    this.#queue.giveUp();
  }

  /**
   * Returns whether the stream has our newest durable record. Checksums are chained, so that also
   * proves that the earlier records match ours.
   */
  async #hasOwnHead(): Promise<boolean> {
    const crc = this.#headCrc;
    const { stream } = this.#options;
    const message = await stream.get(this.#runs.sequenceOf(this.head), "leader");
    // Decode the message only if it is a record. Other messages have 0 in their `fence` field.
    return (
      message !== null && message.fence > 0 && decodeRecordMessage(stream, message).crc === crc
    );
  }

  #newQueue(): AppendQueue {
    return new AppendQueue({
      stream: this.#options.stream,
      clock: this.#options.clock,
      fence: this.#runs.newest.sequence,
      epoch: this.#options.epoch,
      onDurable: (record, durationMs) => this.#onDurable(record, durationMs),
      onBroken: (error) => this.#break(error),
    });
  }

  #onDurable(record: OutgoingRecord, durationMs: number): void {
    const { index, time, crc } = record;
    const fence = this.#runs.newest.sequence;
    this.#options.history?.add({ index, crc, chain: this.#headCrc, fence });
    this.#head = { index, time, epoch: record.epoch };
    this.#headCrc = crc;
    this.#syncCount++;
    for (const listener of this.#syncListeners) listener(durationMs);
  }

  #assertOpen(): void {
    if (!this.#isClosed) return;
    throw new CronosError("CLOSED", `Log of stream ${this.#options.stream.name} is closed`);
  }

  #keepIfFenced(error: unknown): unknown {
    if (error instanceof CronosError && error.code === "FENCED") this.#break(error);
    return error;
  }

  #break(cause: CronosError): void {
    this.#broken = cause;
    if (isPermanentFailure(cause)) this.#options.onEnd?.(cause);
  }

  /**
   * Fails the log permanently unless the stream ends at our newest acknowledged record. A failed
   * append may have been stored anyway, if one NATS server reported a full disk but a majority had
   * space. The shard has rolled that record back and the stream cannot remove it, so the shard must
   * reload the log.
   */
  #assertSameHead(tail: ClaimedStreamTail): void {
    const { stream } = this.#options;
    const { index, crc } = lastRecordIndexAndCrc(tail);
    if (index > this.#head.index) {
      const problem = `Record ${index}, whose append had failed, is in stream ${stream.name}`;
      const details = { stream: stream.name, index };
      this.#break(new CronosError("FENCED", `${problem}: reopen the log`, { details }));
    } else if (index < this.#head.index || crc !== this.#headCrc) {
      const problem = `acknowledged record ${this.#head.index} is gone`;
      this.#break(streamCorruptionError(stream.name, tail.lastSequence, problem));
    } else return;
    throw this.#broken;
  }

  #tooLarge(bodyBytes: number): CronosError {
    return new CronosError(
      "TOO_LARGE",
      `Record of ${bodyBytes} bytes is over the limit of ${this.bodyBytesMax}`,
      { details: { bodyBytes, bodyBytesMax: this.bodyBytesMax } },
    );
  }
}

async function* plainRecords(records: AsyncIterable<StreamRecord>): AsyncGenerator<LogRecord> {
  for await (const { record } of records) yield record;
}

function isPermanentFailure({ code }: CronosError): boolean {
  return code === "FENCED" || code === "CORRUPTION";
}
