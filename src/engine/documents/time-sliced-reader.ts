/**
 * Runs a query in time slices, on one consistent state of the database.
 *
 * Within atomically(), the query runs without yielding. In a transaction, it reads the
 * transaction's view for as many slices as it needs. Otherwise it begins on the session's current
 * view, and continues in a snapshot of that view after the first slice. If that view had writes
 * that were not durable, the query restarts once they are durable.
 */
import { must } from "../../base/assert.ts";
import { CronosError } from "../../base/errors.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { withYieldingEnabled } from "../../mql/pauses.ts";
import type { SharedMemoryBudget } from "../../mql/query-context.ts";
import type { PausableIterable } from "../../mql/steps.ts";
import type { Clock } from "../../ports/clock.ts";
import { awaitWithTimeout } from "../../ports/sleep.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView, Snapshot } from "../../store/base-tree.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";
import type { MaybePromise } from "./documents-api.ts";
import { noView, SwitchableView } from "./switchable-view.ts";
import { awaitInTime } from "./time-limit.ts";
import { nextSlice, TIME_SLICE_MS } from "../../ports/scheduler.ts";
import { timeStep } from "../../ports/step-timer.ts";

/** The number of items between two checks of the clock. */
const STEP_ITEMS = 32;

/** The interval at which a reader that waits for other shards checks its time limit and killOp. */
const AWAITED_MS_MAX = 100;

/**
 * A consumer's decision after an item: continue, stop until the next read(), or close the reader.
 */
export type ReadDecision = "more" | "pause" | "end";

/** Receives the items of a `TimeSlicedReader`. */
export interface ItemConsumer<T> {
  take(item: T): ReadDecision;
  /** Discards the items received since read() was called, because the query restarts. */
  clear(): void;
}

export interface TimeSlicedReaderDependencies {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly context: SessionCallContext;
  /** Starts the query on a view. It is called again if the query restarts. */
  readonly open: (view: ReadView) => PausableIterable<unknown>;
  /** The query memory that large intermediate values of expressions count against. */
  readonly memory?: SharedMemoryBudget | undefined;
  readonly maxTimeMs?: number | undefined;
  /**
   * Returns true if the query may continue in a newer snapshot when its snapshot retains too much
   * disk space.
   */
  readonly mayMoveOn?: (() => boolean) | undefined;
  /**
   * Returns a snapshot of the newest state for a query that continues after dropSnapshot(), or
   * throws if it cannot continue there.
   */
  readonly resume?: (() => Snapshot) | undefined;
  /** Returns true if the running query is correct after dropSnapshot(). */
  readonly mayResume?: (() => boolean) | undefined;
  /** Whether the read is part of a write, and so continues after its client disconnects. */
  readonly isOfWrite?: boolean | undefined;
  /** The remote inputs, if the steps read from other shards instead of the view. */
  readonly inputs?: PendingRemoteReads | undefined;
}

export interface PendingRemoteReads {
  /** The promise that the paused steps are waiting for, if any. It never rejects. */
  readonly awaited: Promise<void> | undefined;
  close(): void;
}

export class TimeSlicedReader<T> {
  readonly #deps: TimeSlicedReaderDependencies;
  readonly #deadline: number;
  #view: SwitchableView;
  /**
   * The running query. It is started by the first read, which determines the state that it sees.
   */
  #steps: Iterator<unknown> | undefined;
  #snapshot: Snapshot | undefined;
  /** Whether the view stays valid across event loop ticks, as a transaction or a snapshot does. */
  #hasStableView: boolean;
  /** Whether the reader is in a transaction, and so must see the transaction's later writes. */
  readonly #isInTransaction: boolean;
  /** Whether the view includes writes that are not durable yet. */
  #seesTip = false;
  #isDone = false;
  /** Whether dropSnapshot() has left the query without a view. */
  #isDetached = false;

  constructor(deps: TimeSlicedReaderDependencies) {
    const { context, clock, maxTimeMs } = deps;
    this.#deps = deps;
    const hasLimit = maxTimeMs !== undefined && maxTimeMs > 0;
    this.#deadline = hasLimit ? clock.monotonic() + maxTimeMs : Number.POSITIVE_INFINITY;
    // A node that may not read refuses the query now, and not at its first read.
    context.view();
    this.#view = new SwitchableView(noView, this.#renewSnapshot);
    this.#isInTransaction = !context.isAutocommit;
    this.#hasStableView = this.#isInTransaction || context.hasSnapshot || deps.inputs !== undefined;
  }

  get isDone(): boolean {
    return this.#isDone;
  }

  /** Passes items to `taker` until it asks to stop or the query ends. */
  read(taker: ItemConsumer<T>): MaybePromise<void> {
    if (this.#isDone) return undefined;
    const { context } = this.#deps;
    try {
      if (this.#isDetached) this.#attach();
      // Switch to the session's current view on the first read, and on every read in a transaction,
      // whose latest writes must be visible.
      if (this.#isInTransaction || this.#steps === undefined) this.#view.moveTo(context.view());
      if (this.#steps === undefined) this.#seesTip = !this.#hasStableView && context.pending;
      const isOver = this.#slice(taker, context.isAtomic);
      if (isOver && this.#isDone) return undefined;
      if (!this.#hasStableView && !this.#seesTip) this.#holdState();
      if (isOver && this.#hasStableView) return undefined;
    } catch (error) {
      this.close();
      throw error;
    }
    return context.interruptions.during((check) => this.#readRemaining(taker, check));
  }

  /** Continues a query that has a snapshot for one time slice, whatever its session is doing. */
  readAhead(taker: ItemConsumer<T>): undefined {
    if (!this.#isDone) this.#slice(taker, false);
  }

  /** Releases the snapshot between two reads, if the query may continue on a newer state. */
  dropSnapshot(): boolean {
    if (this.#snapshot === undefined || this.#deps.mayResume?.() !== true) return false;
    this.#view.moveTo(noView);
    this.#snapshot.release();
    this.#snapshot = undefined;
    return (this.#isDetached = true);
  }

  #attach(): void {
    this.#snapshot = must(this.#deps.resume)();
    this.#view.moveTo(this.#snapshot);
    this.#isDetached = false;
  }

  async #readRemaining(taker: ItemConsumer<T>, checkInterrupt: () => void): Promise<void> {
    const { context, shard, isOfWrite = false } = this.#deps;
    try {
      if (this.#seesTip) await this.#beginAgain(taker);
      else await this.#pause();
      while (!this.#isDone && !this.#slice(taker, false)) {
        await this.#pause();
        shard.longWrites.checkTime();
        checkInterrupt();
        context.throwIfEnded();
        if (!isOfWrite && context.isAbandoned) throw clientDisconnected();
      }
    } catch (error) {
      this.close();
      throw error;
    }
  }

  #pause(): Promise<void> {
    const { inputs, clock } = this.#deps;
    if (inputs?.awaited !== undefined)
      return awaitWithTimeout(clock, AWAITED_MS_MAX, inputs.awaited);
    // Beside many other queries, the next slice can be far away.
    const deadline = Number.isFinite(this.#deadline) ? this.#deadline : undefined;
    return awaitInTime(clock, deadline, nextSlice(clock));
  }

  async #beginAgain(taker: ItemConsumer<T>): Promise<void> {
    await this.#deps.context.settled();
    // Stop if the reader was closed while it waited, because a new snapshot would never be
    // released.
    if (this.#isDone) return;
    this.#steps?.return?.();
    this.#view.close();
    taker.clear();
    this.#snapshot = this.#deps.shard.snapshot();
    this.#view = new SwitchableView(this.#snapshot, this.#renewSnapshot);
    this.#steps = this.#open();
    this.#hasStableView = true;
    this.#seesTip = false;
  }

  #holdState(): void {
    this.#snapshot = this.#deps.shard.snapshot();
    this.#view.moveTo(this.#snapshot);
    this.#hasStableView = true;
  }

  readonly #renewSnapshot = (): ReadView | undefined => {
    const { shard, mayMoveOn } = this.#deps;
    if (this.#snapshot === undefined || mayMoveOn?.() !== true) return undefined;
    this.#snapshot.release();
    return (this.#snapshot = shard.snapshot());
  };

  /** Reads for one time slice. Returns true if this read() is complete. */
  #slice(taker: ItemConsumer<T>, isEndless: boolean): boolean {
    if (isEndless) return this.#take(taker, true);
    return timeStep("A query on documents", () =>
      withYieldingEnabled(this.#deps.memory, () => this.#take(taker, false)),
    );
  }

  #take(taker: ItemConsumer<T>, isEndless: boolean): boolean {
    const { clock } = this.#deps;
    const steps = (this.#steps ??= this.#open());
    const began = clock.monotonic();
    for (let taken = 0; ;) {
      const { done, value } = steps.next();
      if (done === true) {
        this.#isDone = true;
        this.close();
        return true;
      }
      if (value !== undefined) {
        const wish = taker.take(value as T);
        if (wish === "end") this.close();
        if (wish !== "more") return true;
        if (++taken % STEP_ITEMS !== 0) continue;
      }
      const now = clock.monotonic();
      if (now > this.#deadline) {
        throw mqlError("MaxTimeMSExpired", "operation exceeded time limit");
      }
      if (!isEndless && now - began > TIME_SLICE_MS) return false;
      if (this.#deps.inputs?.awaited !== undefined) return false;
    }
  }

  #open(): Iterator<unknown> {
    return this.#deps.open(this.#view)[Symbol.iterator]();
  }

  /** Ends the query and releases its snapshot. */
  close(): void {
    this.#isDone = true;
    this.#steps?.return?.();
    this.#view.close();
    this.#snapshot?.release();
    this.#snapshot = undefined;
    this.#deps.inputs?.close();
  }
}

function clientDisconnected(): CronosError {
  return new CronosError("CLOSED", "Read was aborted: the connection was closed or reset");
}
