/**
 * Tracks the appends that are in flight to JetStream. Each is sent immediately for a specific
 * sequence, on the condition that the preceding sequence is the stream's newest. Appends resolve in
 * order.
 *
 *            all stored, in order
 *   flowing ─────────────────────> flowing
 *      │ a reply other than "stored"
 *      v
 *   in doubt: wait until every message sent so far has a reply or has timed out
 *      │ ──> check the stream, starting with the oldest append:
 *      │       our message is there        the append is durable
 *      │       another writer's is there   all appends fail with FENCED
 *      │       nothing is there yet        wait, then resend the same bytes for the same sequence
 *      │ ──> all resolved: flowing
 *      └ ──> permanently refused (disk full): all appends fail, and the queue is broken
 *
 * Resending is safe because a sequence can be filled only once and both copies carry the same
 * bytes. It does not matter which copy arrives first; the other is refused. Under one fence, the
 * bytes for a sequence never change.
 *
 * While the cluster has no majority, an append stays in doubt, because its outcome cannot be known.
 */
import { assert } from "../../base/assert.ts";
import { CronosError, toCronosError } from "../../base/errors.ts";
import type { Epoch, LogIndex } from "../../base/ids.ts";
import { backoffMs } from "../../ports/backoff.ts";
import type { Clock } from "../../ports/clock.ts";
import { sleep } from "../../ports/sleep.ts";
import { SEQUENCES_PER_FENCE } from "./fence.ts";
import { decodeRecordMessage, streamCorruptionError } from "./message.ts";
import type { PublishOutcome, ShardStream, StreamMessage } from "./shard-stream.ts";
import { writerFencedError } from "./take-over.ts";

/** The delay between resends. The maximum bounds how long appends stay paused after an election. */
const backoff = { firstMs: 20, maxMs: 250 };
/**
 * How long acknowledged messages may seem missing before they count as lost. This exceeds the time
 * for which a partitioned server still believes that it leads the stream.
 */
const missingMessagesMsMax = 20_000;

/**
 * The limit on unacknowledged bytes, which only a single record may exceed. More data would wait in
 * the servers' queues for longer than our timeout, and be resent needlessly.
 */
const unansweredBytesMax = 16 * 1024 * 1024;

/** A record that is being appended to the stream. */
export interface OutgoingRecord {
  readonly sequence: number;
  readonly index: LogIndex;
  readonly time: number;
  readonly epoch: Epoch;
  readonly crc: number;
  /** The encoded record. The queue owns this buffer, because it may have to resend it. */
  readonly data: Uint8Array;
}

interface QueueEntry {
  readonly record: OutgoingRecord;
  readonly queuedAt: number;
  readonly resolve: () => void;
  readonly reject: (error: CronosError) => void;
  /** Resolves when the publish request has an outcome. Undefined until the record is sent. */
  sending: Promise<void> | undefined;
  outcome: PublishOutcome | undefined;
}

export interface AppendQueueOptions {
  readonly stream: ShardStream;
  readonly clock: Clock;
  /** The stream sequence of this writer's fence (its takeover message), and the writer's epoch. */
  readonly fence: number;
  readonly epoch: Epoch;
  /** Called in order, before the append resolves. */
  readonly onDurable: (record: OutgoingRecord, durationMs: number) => void;
  /** Called on a fatal error, before the appends are rejected. The queue is unusable afterwards. */
  readonly onBroken: (error: CronosError) => void;
}

export class AppendQueue {
  readonly #options: AppendQueueOptions;
  readonly #entries: QueueEntry[] = [];
  #unansweredBytes = 0;
  #isInDoubt = false;
  /**
   * The monotonic time since which acknowledged messages have been missing from the end of the
   * stream.
   */
  #missingSince: number | undefined;
  /** The newest record that was acknowledged. */
  #previous: Pick<OutgoingRecord, "sequence" | "crc"> | undefined;
  #onEmpty: (() => void) | undefined;

  constructor(options: AppendQueueOptions) {
    this.#options = options;
  }

  get length(): number {
    return this.#entries.length;
  }

  /** Resolves when the record is durable; rejects with FENCED, DISK_FULL, UNAVAILABLE, IO. */
  push(record: OutgoingRecord): Promise<void> {
    assert(
      this.#entries.length < SEQUENCES_PER_FENCE,
      "More appends in flight than a fence can hold back",
    );
    return new Promise((resolve, reject) => {
      const queuedAt = this.#options.clock.monotonic();
      const entry: QueueEntry = {
        record,
        queuedAt,
        resolve,
        reject,
        sending: undefined,
        outcome: undefined,
      };
      this.#entries.push(entry);
      if (!this.#isInDoubt) this.#sendWaiting();
    });
  }

  /** Resolves when nothing is in flight. */
  whenEmpty(): Promise<void> {
    if (this.#entries.length === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onEmpty = resolve;
    });
  }

  /** Fails all pending appends with an error which says that their outcome is unknown. */
  giveUp(): void {
    if (this.#entries.length > 0) this.#fail(this.#unknownError("the log was closed"));
  }

  /** Sends the unsent records, in order, as far as the limits allow. */
  #sendWaiting(): void {
    for (const entry of this.#entries) {
      if (entry.sending !== undefined) continue;
      const bytes = this.#unansweredBytes + entry.record.data.length;
      if (bytes > unansweredBytesMax && this.#unansweredBytes > 0) return;
      this.#send(entry);
    }
  }

  #send(entry: QueueEntry): void {
    const { stream, fence } = this.#options;
    const { sequence, data } = entry.record;
    this.#unansweredBytes += data.length;
    entry.sending = stream.publish(sequence, fence, data).then((outcome) => {
      this.#unansweredBytes -= data.length;
      entry.outcome = outcome;
      if (!this.#isInDoubt) this.#onReply(outcome);
    });
  }

  #onReply(outcome: PublishOutcome): void {
    this.#resolveStoredAppends();
    if (outcome.kind !== "stored" && this.#entries.length > 0) {
      this.#isInDoubt = true;
      void this.#resolveInDoubtAppends();
    } else this.#sendWaiting();
  }

  /**
   * Resolves stored appends from the front of the queue only. A stored append behind an unconfirmed
   * one may not count: if another writer's takeover message (fence) took the earlier position,
   * readers skip the messages directly after it.
   */
  #resolveStoredAppends(): void {
    for (let oldest = this.#entries[0]; oldest !== undefined && isStored(oldest);) {
      this.#dequeueOldest();
      oldest = this.#entries[0];
    }
  }

  #dequeueOldest(): void {
    const entry = this.#entries.shift();
    assert(entry !== undefined, "The oldest append must be in the queue");
    this.#missingSince = undefined;
    this.#previous = { sequence: entry.record.sequence, crc: entry.record.crc };
    this.#options.onDurable(entry.record, this.#options.clock.monotonic() - entry.queuedAt);
    entry.resolve();
    if (this.#entries.length === 0) this.#onEmpty?.();
  }

  async #resolveInDoubtAppends(): Promise<void> {
    for (let retries = 0; ; retries++) {
      await Promise.all(this.#entries.map((entry) => entry.sending));
      this.#resolveStoredAppends();
      const failure = this.#refusal() ?? (await this.#checkStream());
      if (failure !== undefined) this.#fail(failure);
      if (this.#entries.every((entry) => entry.sending === undefined)) break;
      await sleep(this.#options.clock, backoffMs(backoff, retries));
      // Do not resend while NATS seems to have lost acknowledged messages. Another writer could
      // refill the stream to the same length, and our expected-sequence check would then pass by
      // accident.
      if (this.#missingSince !== undefined) continue;
      for (const entry of this.#entries) {
        if (isStored(entry)) continue;
        entry.sending = undefined;
        entry.outcome = undefined;
      }
      this.#sendWaiting();
    }
    this.#isInDoubt = false;
    this.#sendWaiting();
  }

  /** Returns the error that prevents the oldest append from ever succeeding, if one is known. */
  #refusal(): CronosError | undefined {
    const outcome = this.#entries[0]?.outcome;
    if (outcome?.kind === "refused") return outcome.error;
    return this.#options.stream.isClosed() && this.#entries.length > 0
      ? this.#unknownError("the connection was closed", outcome)
      : undefined;
  }

  /**
   * Reads the stream to find out which unconfirmed appends were stored, and resolves those. Returns
   * an error if the remaining appends cannot succeed.
   */
  async #checkStream(): Promise<CronosError | undefined> {
    for (;;) {
      const oldest = this.#entries[0];
      if (oldest?.sending === undefined) return undefined;
      // Treat a failed request like a missing message, and check again later. Ask only the NATS
      // server that leads the stream, because after a partition another server may have a message
      // that the majority lacks.
      const message = await this.#options.stream
        .get(oldest.record.sequence, "leader")
        .catch(() => null);
      if (this.#entries[0] !== oldest) return undefined;
      if (message === null) return this.#checkMissingRecord(oldest.record);
      const failure = this.#mismatch(oldest.record, message);
      if (failure !== undefined) return failure;
      this.#dequeueOldest();
    }
  }

  /**
   * Checks why a sent record is not in the stream. Returns an error if the stream has lost
   * messages, or if another writer has trimmed past the record's position, so that it can never be
   * known whether the record was stored.
   */
  async #checkMissingRecord({ sequence }: OutgoingRecord): Promise<CronosError | undefined> {
    const state = await this.#options.stream.state().catch(() => undefined);
    if (state === undefined) return undefined;
    if (state.lastSequence < sequence - 1) return this.#checkLostMessages(state.lastSequence);
    this.#missingSince = undefined;
    if (state.firstSequence <= sequence) return this.#checkReplacedRecord();
    return this.#unknownError("another writer has taken over the stream and removed its records");
  }

  /**
   * Returns an error if the stream has lost our newest acknowledged record and reused its sequence.
   */
  async #checkReplacedRecord(): Promise<CronosError | undefined> {
    const previous = this.#previous;
    if (previous === undefined) return undefined;
    const message = await this.#options.stream.get(previous.sequence, "leader").catch(() => null);
    return message === null ? undefined : this.#mismatch(previous, message);
  }

  /** Returns CORRUPTION once acknowledged messages have been missing for `missingMessagesMsMax`. */
  #checkLostMessages(lastSequence: number): CronosError | undefined {
    const now = this.#options.clock.monotonic();
    if (now - (this.#missingSince ??= now) < missingMessagesMsMax) return undefined;
    const problem = "acknowledged messages after it are gone";
    return streamCorruptionError(this.#options.stream.name, lastSequence, problem);
  }

  #mismatch(
    record: Pick<OutgoingRecord, "sequence" | "crc">,
    message: StreamMessage,
  ): CronosError | undefined {
    const { stream, fence, epoch } = this.#options;
    if (message.fence !== fence) return writerFencedError(stream, { epoch });
    try {
      if (decodeRecordMessage(stream, message).crc === record.crc) return undefined;
    } catch (error) {
      return toCronosError(error);
    }
    return streamCorruptionError(
      stream.name,
      record.sequence,
      "it is not the record that was sent",
    );
  }

  #fail(error: CronosError): void {
    const failed = this.#entries.splice(0);
    this.#options.onBroken(error);
    for (const entry of failed) entry.reject(error);
    this.#onEmpty?.();
  }

  #unknownError(reason: string, outcome?: PublishOutcome): CronosError {
    const { stream } = this.#options;
    const cause = outcome?.kind === "unknown" ? outcome.cause : undefined;
    const count = this.#entries.length;
    return new CronosError(
      "UNAVAILABLE",
      `Outcome of ${count} appends to stream ${stream.name} is not known: ${reason}`,
      { cause, details: { stream: stream.name, count } },
    );
  }
}

function isStored({ outcome }: QueueEntry): boolean {
  return outcome?.kind === "stored";
}
