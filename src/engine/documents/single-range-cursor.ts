/**
 * A fast cursor for plans that read consecutive rows of one index and need no filter. The first
 * batch is read from the session's current view, and later batches from a snapshot of that view.
 * The cursor falls back to time-sliced-reader.ts if the plan may be out of date, or if it needs a
 * snapshot while the view has writes that are not durable yet.
 */
import { asBuffer } from "../../base/as-buffer.ts";
import { toCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import type { SingleRangePlan } from "../../models/documents/plan/single-range-plan.ts";
import { documentRowPrefix, idKeyOffsetInIndexEntry } from "../../models/documents/rows.ts";
import type { Clock } from "../../ports/clock.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView, Snapshot } from "../../store/base-tree.ts";
import { SCAN_TOMBSTONES_MAX } from "../../store/tombstone-limited-scan.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { QueryResourceTracker, IdleCursor } from "./query-resource-tracker.ts";
import type { MaybePromise } from "./documents-api.ts";
import type { SpoolableCursor } from "./spooled-cursor.ts";
import { nextSlice } from "../../ports/scheduler.ts";

/** The number of rows to read before yielding to the event loop: about a millisecond of work. */
const SLICE_ROWS = 256;

export interface SingleRangeCursorDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly context: SessionCallContext;
  readonly bucketId: number;
  readonly plan: SingleRangePlan;
  /** The maximum number of documents to return. */
  readonly limit: number | undefined;
  /**
   * Whether the cursor is in a transaction, where it sees the transaction's writes and needs no
   * snapshot.
   */
  readonly isInside: boolean;
  readonly change?: ((document: Buffer) => Buffer) | undefined;
  /** Returns true if the plan is still valid for the current state. */
  readonly isOfNow: () => boolean;
  /** Plans the query again and returns a general cursor, since the index may have been dropped. */
  readonly findAgain: () => SpoolableCursor;
  /** Returns a snapshot to continue in after dropSnapshot(). Omitted if that is not allowed. */
  readonly resume?: (() => Snapshot) | undefined;
  readonly use?: QueryResourceTracker | undefined;
}

/** A batch that is being filled, with its limits. */
interface OpenBatch {
  readonly batch: Buffer[];
  readonly count: number;
  readonly bytesMax: number;
  bytes: number;
}

export class SingleRangeCursor implements SpoolableCursor, IdleCursor {
  readonly heldBytes = 0;
  readonly #deps: SingleRangeCursorDependencies;
  readonly #documents: Key;
  #left: number;
  /** The fallback cursor, which handles all reads once it is set. */
  #fallback: SpoolableCursor | undefined;
  /** The row that was read last, or the deleted row at which a read stopped. */
  #last: Key | undefined;
  #snapshot: Snapshot | undefined;
  #isDone = false;
  /** Whether dropSnapshot() has released the snapshot. */
  #isDetached = false;
  /** Whether the cursor is registered as idle, waiting for its client's next read. */
  #isIdle = false;
  /**
   * Why the cursor failed or was evicted. Later reads throw this error, so that a truncated result
   * never looks complete.
   */
  #reason: Error | undefined;

  constructor(deps: SingleRangeCursorDependencies) {
    const { bucketId, limit = Number.POSITIVE_INFINITY } = deps;
    this.#deps = deps;
    this.#documents = documentRowPrefix(bucketId);
    this.#left = limit;
  }

  get isExhausted(): boolean {
    return this.#reason === undefined && (this.#fallback?.isExhausted ?? this.#isDone);
  }

  next(count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    if (this.#reason !== undefined) throw this.#reason;
    if (this.isExhausted || count <= 0) return [];
    if (this.#fallback !== undefined) return this.#fallback.next(count, bytesMax);
    const { context, shard, isOfNow, isInside } = this.#deps;
    if (this.#last === undefined && !isOfNow()) return this.#findAgain(count, bytesMax);
    const openBatch: OpenBatch = {
      batch: [],
      count: Math.min(count, this.#left),
      bytesMax,
      bytes: 0,
    };
    try {
      if (this.#isDetached) this.#snapshot = this.#deps.resume?.();
      this.#isDetached = false;
      const isFull = this.#read(this.#snapshot ?? context.view(), openBatch);
      if (openBatch.batch.length === this.#left) return this.#end(openBatch);
      if (!this.#isDone && !isInside && !context.hasSnapshot && this.#snapshot === undefined) {
        if (context.pending) return this.#findAgain(count, bytesMax);
        this.#snapshot = shard.snapshot();
      }
      if (context.isAtomic) while (!this.#isDone && !this.#read(context.view(), openBatch));
      return isFull || context.isAtomic ? this.#end(openBatch) : this.#readRemaining(openBatch);
    } catch (error) {
      this.endWith(toCronosError(error));
      throw error;
    }
  }

  readAhead(count: number, bytesMax: number): readonly Buffer[] {
    if (this.#reason !== undefined) throw this.#reason;
    if (this.#fallback !== undefined) return this.#fallback.readAhead(count, bytesMax);
    const openBatch = { batch: [], count: Math.min(count, this.#left), bytesMax, bytes: 0 };
    const view = this.#snapshot ?? this.#deps.context.view();
    for (let rows = 0; rows < count && !this.#read(view, openBatch); rows += SLICE_ROWS);
    return this.#end(openBatch);
  }

  dropSnapshot(): boolean {
    if (this.#fallback !== undefined) return this.#fallback.dropSnapshot();
    const { resume, plan } = this.#deps;
    // An update can move a document within another index, which would return it twice or never.
    if (this.#snapshot === undefined || resume === undefined || plan.index !== undefined)
      return false;
    this.#snapshot.release();
    this.#snapshot = undefined;
    return (this.#isDetached = true);
  }

  #findAgain(count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    this.#fallback = this.#deps.findAgain();
    return this.#fallback.next(count, bytesMax);
  }

  async #readRemaining(openBatch: OpenBatch): Promise<readonly Buffer[]> {
    const { clock, context } = this.#deps;
    try {
      do await nextSlice(clock);
      while (!this.#isDone && !this.#read(this.#snapshot ?? context.view(), openBatch));
    } catch (error) {
      this.endWith(toCronosError(error));
      throw error;
    }
    return this.#end(openBatch);
  }

  #end({ batch }: OpenBatch): readonly Buffer[] {
    this.#left -= batch.length;
    if (this.#left <= 0) this.close();
    const { change, use, plan } = this.#deps;
    if (use !== undefined) {
      use.examined.documents += batch.length;
      if (plan.index !== undefined) use.examined.keys += batch.length;
      this.#isIdle = !this.#isDone;
      use.recordReturned(batch.length, this.#isIdle ? this : undefined);
    }
    return change === undefined ? batch : batch.map(change);
  }

  /** Reads up to `SLICE_ROWS` rows. Returns true if the batch is full or no rows are left. */
  #read(view: ReadView, openBatch: OpenBatch): boolean {
    const { batch, count, bytesMax } = openBatch;
    const { index, start, end, isReversed, isOne } = this.#deps.plan;
    if (isOne === true) {
      const value = view.get(start);
      if (value !== undefined) batch.push(asBuffer(value));
      this.close();
      return true;
    }
    const last = this.#last;
    const from = last === undefined || isReversed ? start : `${last}\0`;
    const to = last === undefined || !isReversed ? end : last;
    const limit = Math.min(count - batch.length, SLICE_ROWS);
    let rows = 0;
    let tombstones = 0;
    const stopsAtTombstone = (row: Key): boolean => {
      if (++tombstones < SCAN_TOMBSTONES_MAX) return false;
      this.#last = row;
      return true;
    };
    const options = { reverse: isReversed, limit, stopsAtTombstone };
    for (const [row, value] of view.range(from, to, options)) {
      const found =
        index === undefined
          ? value
          : view.get(this.#documents + row.slice(idKeyOffsetInIndexEntry(row, value)));
      if (found !== undefined) {
        openBatch.bytes += found.length;
        if (batch.length > 0 && openBatch.bytes > bytesMax) return true;
        batch.push(asBuffer(found));
      }
      this.#last = row;
      rows++;
    }
    if (rows < limit && tombstones < SCAN_TOMBSTONES_MAX) this.close();
    return this.#isDone || batch.length >= count;
  }

  endWith(reason: Error): void {
    this.close();
    this.#reason = reason;
  }

  close(): void {
    if (this.#isIdle) this.#deps.use?.removeIdle(this);
    this.#isDone = true;
    this.#fallback?.close();
    this.#snapshot?.release();
    this.#snapshot = undefined;
  }
}
