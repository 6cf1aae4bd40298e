/**
 * Groups operations into log records and tracks the records until they are durable. Operations join
 * the open batch, and sealing turns that batch into the next record. At most `inFlightMax` records
 * are appended at a time, and the rest are queued.
 *
 *   open ──seal()──▶ sealed: [ in flight | queued ] ──in order──▶ durable
 *                              └─ the first failure loses all sealed batches and the open one
 *
 * With grouping, a batch is sealed at the end of the event loop's tick if no record is in flight.
 * Otherwise it collects operations until the log is idle or the batch reaches SEAL_BYTES. Without
 * grouping, a batch is sealed after each operation that writes.
 *
 * Invariants: records are appended in order and without gaps. They are settled in order, even if
 * the log's promises are not. A lost batch produces no further events.
 */
import { assert } from "../base/assert.ts";
import { CronosError, toCronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import type { Epoch, LogIndex } from "../base/ids.ts";
import type { Log } from "../log/log.ts";
import { MutationArena } from "../log/mutation-arena.ts";
import type { Clock } from "../ports/clock.ts";
import { schedulerOf } from "../ports/scheduler.ts";
import { detachFromTrace } from "../ports/tracing.ts";
import { BatchTraceSpans } from "./batch-spans.ts";
import type { RequestTraceSpan } from "./batch-spans.ts";
import { GroupCommitBatch } from "./batch.ts";
import type { SealedBatchPosition } from "./batch.ts";
import type { WriterKind } from "./shard-storage.ts";

const OPERATION_BYTES_MAX = 32 * 1024 * 1024;
/**
 * A batch of this size is worth its own write, so it is sealed (closed and sent to the log) even
 * while earlier records are still being appended.
 */
const SEAL_BYTES = 256 * 1024;
/** Callers must wait when SEALED_SOFT_MAX records are pending, and are rejected at SEALED_MAX. */
const SEALED_SOFT_MAX = 1024;
const SEALED_MAX = 4096;
/**
 * Writers wait while this much is not durable. The log has one order, so a job that fires must wait
 * until all of it has been written. Bulk writers stop first, which lets other requests overtake them.
 */
const pendingBytesMax: Readonly<Record<WriterKind, number>> = {
  bulk: 8 * 1024 * 1024,
  request: 16 * 1024 * 1024,
  due: 64 * 1024 * 1024,
};
/**
 * The limit of bulk writers while events are being delivered. It is not the usual one, because it
 * leaves a log with slow syncs partly idle.
 */
const BULK_BYTES_BESIDE_EVENTS_MAX = 512 * 1024;

/** Callbacks for the life cycle of a batch, in the order in which they are called. */
export interface BatchEvents {
  /**
   * Called when a batch is closed to further operations and becomes log record `index`. Returns
   * that index, the record's time, and a savepoint of the store's newest state.
   */
  seal(index: LogIndex, batch: GroupCommitBatch): SealedBatchPosition;
  /** Called when the record is durable, before its hooks run and its callers resume. */
  durable(seal: SealedBatchPosition): void;
  /**
   * Called when an append has failed and all pending batches are lost, before their callers resume.
   * `mutations` has their encoded writes.
   */
  lost(cause: CronosError, mutations: readonly Uint8Array[]): void;
}

export interface GroupCommitOptions {
  readonly log: Log;
  readonly clock: Clock;
  readonly epoch: Epoch;
  readonly groupCommit: boolean;
  readonly operationBytesMax?: number | undefined;
  readonly onCommit?: ((durationMs: number, operations: number) => void) | undefined;
}

export class GroupCommit {
  /**
   * The size limit of one operation. It is at most half of the largest log record, so that the batch
   * being collected plus one more operation always fits into a record.
   */
  readonly operationBytesMax: number;
  /** The rest of a record, which only removals may use (removal-allowance.ts). */
  readonly exemptBytesMax: number;
  /**
   * If the batch being collected exceeds this size, it is closed and the next operation starts a
   * new one.
   */
  readonly #openBytesMax: number;
  readonly #options: GroupCommitOptions;
  readonly #log: Log;
  readonly #events: BatchEvents;
  #open = new GroupCommitBatch(new MutationArena());
  /**
   * The batches that take no more operations and are not durable yet, oldest first. The first
   * `#inFlight` of them are being appended to the log, and the rest are queued.
   */
  readonly #sealed: GroupCommitBatch[] = [];
  #sealedBytes = 0;
  #inFlight = 0;
  #tipIndex: LogIndex;
  #sealScheduled = false;
  #written = 0;
  /**
   * Bulk writers may fill the open batch up to this size, because they have waited and other writers
   * have refilled the log. Otherwise they would get only one write for each commit.
   */
  #bulkShareEnd = 0;

  constructor(options: GroupCommitOptions, events: BatchEvents) {
    this.#options = options;
    this.#log = options.log;
    this.#events = events;
    this.#tipIndex = options.log.head;
    const { bodyBytesMax, batchBytesMax = bodyBytesMax } = options.log;
    const { operationBytesMax = OPERATION_BYTES_MAX } = options;
    this.operationBytesMax = Math.min(operationBytesMax, Math.floor(bodyBytesMax / 2));
    this.exemptBytesMax = bodyBytesMax - 2 * this.operationBytesMax;
    this.#openBytesMax = Math.min(this.operationBytesMax, Math.floor(batchBytesMax / 2));
    options.log.onSync((durationMs) => this.#synced(durationMs));
  }

  /** The batch that operations write to. */
  get open(): GroupCommitBatch {
    return this.#open;
  }

  /**
   * The log index of the newest batch that was closed to further operations, whether it is durable
   * or not.
   */
  get tipIndex(): LogIndex {
    return this.#tipIndex;
  }

  /** The log index that the batch now collecting operations will get. */
  get nextIndex(): LogIndex {
    return logIndex(this.#tipIndex + 1);
  }

  /** Index of the record that the last operation wrote to, durable or not. */
  get lastIndex(): LogIndex {
    return this.#open.empty ? this.#tipIndex : this.nextIndex;
  }

  /** The total number of operations that have written something. */
  get written(): number {
    return this.#written;
  }

  /**
   * The number of records that are queued for the log or being appended, and so are not durable
   * yet.
   */
  get sealedCount(): number {
    return this.#sealed.length;
  }

  /** The newest pending batch. Once it is durable, all operations so far are durable. */
  get newest(): GroupCommitBatch | undefined {
    return this.#open.empty ? this.#sealed.at(-1) : this.#open;
  }

  /** Returns a promise to await before the next operation if the log cannot keep up. */
  backpressure(writer: WriterKind): Promise<void> | undefined {
    return this.#hasCapacity(writer) ? undefined : this.#waitForCapacity(writer);
  }

  /**
   * Ensures that one more operation fits into the current batch, by starting a new batch if needed.
   * Throws OVERLOADED if too many records are waiting for the log.
   */
  ensureCapacity(): void {
    if (this.#sealed.length >= SEALED_MAX) {
      throw new CronosError(
        "OVERLOADED",
        `Writes must wait for the log: ${this.#sealed.length} records are being written`,
      );
    }
    if (this.#open.arena.byteLength > this.#openBytesMax) this.seal();
  }

  /**
   * Counts an operation that wrote to the current batch. If the batch is ready for the log, closes
   * it now or at the end of this tick.
   */
  wrote(): void {
    this.#open.operations++;
    this.#written++;
    if (!this.#options.groupCommit) return this.seal();
    if (this.#sealScheduled || !this.#isWorthSealing()) return;
    this.#sealScheduled = true;
    this.#options.clock.soon(() => {
      this.#sealScheduled = false;
      if (this.#isWorthSealing()) this.seal();
    });
  }

  /** Adds the wait for the newest pending batch to the trace of `span`. */
  traceWait(span: RequestTraceSpan): void {
    const { newest } = this;
    if (newest !== undefined) (newest.spans ??= new BatchTraceSpans()).add(span);
  }

  /**
   * Closes the current batch to further operations and queues it as the next log record. Does
   * nothing if the batch is empty.
   */
  seal(): void {
    const batch = this.#open;
    if (batch.empty) return;
    this.#open = new GroupCommitBatch(batch.arena.next());
    this.#bulkShareEnd = 0;
    this.#tipIndex = logIndex(this.#tipIndex + 1);
    batch.seal = this.#events.seal(this.#tipIndex, batch);
    this.#sealed.push(batch);
    this.#sealedBytes += batch.arena.byteLength;
    this.#appendWaiting();
  }

  /** Resolves when every batch that was queued for the log has become durable or has failed. */
  async settled(): Promise<void> {
    while (this.#sealed.length > 0) await this.#sealed.at(-1)?.settled.catch(() => {});
  }

  /** The size of the writes that are not durable yet. */
  get pendingBytes(): number {
    return this.#sealedBytes + this.#open.arena.byteLength;
  }

  #hasCapacity(writer: WriterKind): boolean {
    const { pendingBytes } = this;
    if (this.#sealed.length >= SEALED_SOFT_MAX || pendingBytes >= pendingBytesMax[writer])
      return false;
    if (writer !== "bulk" || pendingBytes < BULK_BYTES_BESIDE_EVENTS_MAX) return true;
    if (this.#open.arena.byteLength < this.#bulkShareEnd) return true;
    return !schedulerOf(this.#options.clock).isDelivering();
  }

  async #waitForCapacity(writer: WriterKind): Promise<void> {
    // Writers with a higher limit could keep the log full, so nobody waits for later writes.
    const last = this.newest;
    const mustWait = (): boolean => last?.state === "pending" && !this.#hasCapacity(writer);
    while (mustWait()) {
      // Wait until half of the pending records are durable. Waking every waiter after each record
      // would cost more than writing the records.
      const middle = this.#sealed[(this.#sealed.length - 1) >>> 1] ?? this.#open;
      await middle.settled.catch(() => {});
    }
    if (writer === "bulk" && !this.#hasCapacity(writer) && this.#bulkShareEnd === 0)
      this.#bulkShareEnd = this.#open.arena.byteLength + BULK_BYTES_BESIDE_EVENTS_MAX;
  }

  #isWorthSealing(): boolean {
    if (this.#sealed.length === 0) return true;
    if (this.#sealed.length >= this.#log.inFlightMax) return false;
    return this.#open.arena.byteLength >= SEAL_BYTES;
  }

  #appendWaiting(): void {
    while (this.#inFlight < this.#sealed.length && this.#inFlight < this.#log.inFlightMax) {
      const batch = this.#sealed[this.#inFlight++] as GroupCommitBatch;
      detachFromTrace(() => this.#append(batch))();
    }
  }

  #append(batch: GroupCommitBatch): void {
    const { clock, epoch, onCommit } = this.#options;
    const { index, time } = sealOf(batch);
    const start = clock.monotonic();
    const { arena } = batch;
    const record = { index, time, epoch, chunks: arena.chunks(), checksums: arena.checksums() };
    const appended = this.#log.append(record);
    clock.write(appended);
    const { copies } = batch;
    const copied = copies && appended.then(() => Promise.all(Array.from(copies, (copy) => copy())));
    (copied ?? appended).then(
      () => {
        onCommit?.(clock.monotonic() - start, batch.operations);
        batch.appended = "durable";
        this.#settleOldest();
      },
      (error: unknown) => {
        batch.appended = toCronosError(error);
        this.#settleOldest();
      },
    );
  }

  #synced(durationMs: number): void {
    for (const batch of this.#sealed) {
      if (sealOf(batch).index > this.#log.head) break;
      batch.spans?.synced(durationMs);
    }
  }

  /**
   * Reports the results of finished appends to their batches, oldest first. The order is enforced
   * here because a log may reject a later append before an earlier one resolves.
   */
  #settleOldest(): void {
    for (;;) {
      const oldest = this.#sealed[0];
      if (oldest?.appended === undefined) break;
      if (oldest.appended !== "durable") return this.#lose(oldest.appended);
      this.#sealed.shift();
      this.#sealedBytes -= oldest.arena.byteLength;
      this.#inFlight--;
      this.#events.durable(sealOf(oldest));
      oldest.becomeDurable();
    }
    this.#appendWaiting();
    if (this.#isWorthSealing()) this.seal();
  }

  #lose(cause: CronosError): void {
    const lost = [...this.#sealed.splice(0), this.#open];
    this.#open = new GroupCommitBatch(new MutationArena());
    this.#sealedBytes = 0;
    this.#inFlight = 0;
    this.#tipIndex = logIndex(sealOf(lost[0] as GroupCommitBatch).index - 1);
    const mutations = lost.flatMap(({ arena }) => arena.chunks());
    for (const batch of lost) batch.becomeLost(cause);
    this.#events.lost(cause, mutations);
  }
}

function sealOf(batch: GroupCommitBatch): SealedBatchPosition {
  assert(batch.seal !== undefined, "A batch on its way to the log must be sealed");
  return batch.seal;
}
