/**
 * Runs the calls of a long commit in time slices, ahead of the operation that applies them. A shard
 * has one such operation at a time. See docs/design/scheduler.md.
 *
 * Correctness rests on validation: a write to the footprint discards the attempt. Waiting only
 * ensures progress. Background work on the footprint waits from the start, and after a discarded
 * attempt all writes of clients do, and new exclusive transactions.
 *
 * Invariant: it waits only for time slices, flushes and an exclusive transaction, which expires. So
 * nothing that waits for it can deadlock.
 */
import { isCronosError } from "../base/errors.ts";
import type { CronosError } from "../base/errors.ts";
import type { ShardTimeMs } from "../base/ids.ts";
import type { Steps } from "../base/steps.ts";
import { schedulerOf, TIME_SLICE_MS } from "../ports/scheduler.ts";
import { RowsLockedError } from "./cross-shard-hooks.ts";
import { OperationFootprint } from "./operation-footprint.ts";
import type { RowUnits } from "./operation-footprint.ts";
import { OperationTransaction } from "./operation.ts";
import { PausableOperation } from "./pausable-operation.ts";
import { RecentThreadTime } from "./recent-thread-time.ts";
import type { Transaction } from "./transaction.ts";
import type { DraftDependencies } from "./write-draft.ts";

/** After this many discarded attempts, the commit runs its calls in one step. */
const ATTEMPTS_MAX = 3;
/** Others are waiting, so the slices are longer than usual. */
const SLICE_MS = 2 * TIME_SLICE_MS;
/** A slice works at least this many times as long as it took to redo the earlier slices. */
const WORK_PER_REDO = 4;

/** Undoes a commit that has turned out to be long. `rerun` runs its calls in slices first. */
export class LongCommitError extends RowsLockedError {}

/** Runs a commit, and again after a LongCommitError. Shard.execute() does this by itself. */
export function commitOrSlice<T>(commit: () => Promise<T>): Promise<T> {
  try {
    return commit();
  } catch (error) {
    if (!(error instanceof LongCommitError)) throw error;
    return error.rerun(() => commitOrSlice(commit));
  }
}

/** The calls to run, and how their model takes part. */
export interface SlicedWork<T> {
  readonly count: number;
  /** This ends a slice under a clock that stands still. */
  readonly sliceStepsMax: number;
  /**
   * Whether the writes of clients wait from the first attempt on. Such work also overtakes a running
   * operation that does not delay them, which starts again afterwards.
   */
  readonly delaysWriters: boolean;
  /** Each call is followed by one of release(). */
  begin(): RowUnits;
  call(tx: Transaction, at: number): Steps<T>;
  /** Must call `run`. Each attempt has its own `tx`. */
  slice(tx: Transaction, run: () => boolean): boolean;
  /** Repeats the waits that precede a commit. It is called after each attempt. */
  beforeCommit(): Promise<void> | undefined;
  release(): void;
}

export interface SlicedResults<T> {
  /** The results of the first calls, usually of all. */
  readonly results: readonly T[];
  /** The error of the next call, which has been undone. */
  readonly failure?: CronosError | undefined;
}

export interface FinishedCalls<T> extends SlicedResults<T> {
  isValid(): boolean;
  /**
   * Applies the calls that have succeeded. Returns false if the earlier writes of `tx` or others
   * have made them invalid.
   */
  adoptIn(tx: Transaction): boolean;
}

type Commit<T, R> = (calls: FinishedCalls<T> | undefined) => Promise<R>;

type HeldUnits = Pick<SlicedWork<unknown>, "delaysWriters" | "begin" | "release">;

const noCalls: HeldUnits = {
  delaysWriters: true,
  begin: () => ({
    rows: { start: "", end: "" },
    unitOfRow: () => "ignored",
    unitOfRange: () => "ignored",
    hold: () => {},
    isHeld: () => false,
  }),
  release: () => {},
};

interface Dependencies extends DraftDependencies {
  readonly shard: {
    readonly now: ShardTimeMs;
    backpressure(writer: "due"): Promise<void> | undefined;
  };
}

interface Outcome<T> extends SlicedResults<T> {
  readonly results: T[];
  failure?: CronosError | undefined;
}

interface Running {
  readonly footprint: OperationFootprint;
  readonly ended: Promise<void>;
  readonly release: () => void;
  readonly delaysWriters: boolean;
  /** Whether an attempt has been discarded. Writers then wait in any case. */
  isRepeated: boolean;
  isValid: boolean;
}

export class SlicedOperationRunner {
  /** The time that the calls of commits have recently taken without slices. */
  readonly unsliced = new RecentThreadTime();
  /** Whether the operation that adopts the calls is running. */
  #isCommitting = false;
  readonly #deps: Dependencies;
  #running: Running | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Whether the running operation may throw LongCommitError. One that adopts calls would lose them. */
  get isAvailable(): boolean {
    return !this.#isCommitting && !this.isClosed;
  }

  get isClosed(): boolean {
    return this.#deps.longWrites.isClosed;
  }

  /** Resolves when the current sliced operation has ended. */
  get ended(): Promise<void> | undefined {
    return this.#running?.ended;
  }

  /** Works like `ended`, if the writes of clients must wait. */
  get writersResume(): Promise<void> | undefined {
    return this.#running?.delaysWriters === true ? this.#running.ended : this.repetitionEnded;
  }

  /** Works like `ended`, if an attempt has been discarded. */
  get repetitionEnded(): Promise<void> | undefined {
    return this.#running?.isRepeated === true ? this.#running.ended : undefined;
  }

  /**
   * Runs the calls, and then `commit`, which must adopt them before it awaits anything. It gets
   * undefined if it must run them itself.
   */
  async run<T, R>(work: SlicedWork<T>, commit: Commit<T, R>): Promise<R> {
    const { committed } = await this.#deps.longWrites.run(async () => {
      if (work.delaysWriters && this.writersResume === undefined) this.#end(this.#running);
      // A commit that was overtaken delays writers, so that this happens only once.
      for (let isRepeated = false; ; isRepeated = true) {
        while (this.#running !== undefined) await this.#running.ended;
        const done = await this.#attempts(work, this.#begin(work, isRepeated), commit);
        if (done !== undefined) return done;
      }
    });
    return committed;
  }

  /**
   * Runs `commit` after `prepare`, during which the writes of clients wait. The commit adopts no calls,
   * so it may still turn out to be long. See SlicedWork.delaysWriters for `overtakes`.
   */
  async runPrepared<R>(
    { prepare, overtakes }: { prepare(): Promise<void>; readonly overtakes: boolean },
    commit: () => Promise<R>,
  ): Promise<R> {
    const { committed } = await this.#deps.longWrites.run(async () => {
      if (overtakes && this.writersResume === undefined) this.#end(this.#running);
      while (this.#running !== undefined) await this.#running.ended;
      const running = this.#begin(noCalls, true);
      try {
        await prepare();
      } finally {
        this.#end(running);
      }
      // The writers continue only in a later microtask.
      return { committed: commit() };
    });
    return committed;
  }

  /** Makes the writes of clients wait until the running operation has ended. */
  delayWriters(): void {
    if (this.#running !== undefined) this.#running.isRepeated = true;
  }

  /** Must be called for each operation that has succeeded, before it finishes. */
  observe(operation: OperationTransaction): void {
    const running = this.#running;
    if (
      running?.isValid === true &&
      (this.#isCommitting || running.footprint.isWrittenBy(operation))
    )
      running.isValid = false;
  }

  /** Must be called when the tip rolls back, or the memory of a held unit changes without a write. */
  invalidate(): void {
    if (this.#running !== undefined) this.#running.isValid = false;
  }

  /** Makes an operation throw RowsLockedError if it writes to the footprint. It must be repeatable. */
  yielding<T>(operation: (tx: Transaction) => T): (tx: Transaction) => T {
    return (tx) => {
      const result = operation(tx);
      const footprint = this.#running?.footprint;
      if (footprint && tx instanceof OperationTransaction && footprint.isWrittenBy(tx))
        this.refuse();
      return result;
    };
  }

  /** Makes the running operation start again when the sliced one has ended. */
  refuse(): never {
    const { ended = Promise.resolve() } = this;
    throw new RowsLockedError((run) =>
      ended.then(() => this.#deps.shard.backpressure("due")?.then(run) ?? run()),
    );
  }

  #begin(work: HeldUnits, isRepeated: boolean): Running {
    const { delaysWriters } = work;
    let resolve!: () => void;
    const ended = new Promise<void>((it) => (resolve = it));
    const footprint = new OperationFootprint(work.begin());
    const release = (): void => {
      work.release();
      resolve();
    };
    return (this.#running = {
      footprint,
      ended,
      release,
      delaysWriters,
      isRepeated,
      isValid: true,
    });
  }

  #end(running: Running | undefined): void {
    if (running === undefined || this.#running !== running) return;
    this.#isCommitting = running.isValid = false;
    this.#running = undefined;
    running.release();
  }

  /**
   * Returns undefined if another commit has overtaken this one. The result is wrapped, because
   * closing the shard must not wait for a commit's locks.
   */
  async #attempts<T, R>(
    work: SlicedWork<T>,
    running: Running,
    commit: Commit<T, R>,
  ): Promise<{ readonly committed: Promise<R> } | undefined> {
    try {
      for (let left = ATTEMPTS_MAX - 1; ; left--) {
        const calls = await this.#attempt(work, running).catch((error: unknown) => {
          // A commit that has begun still completes while the database is closing.
          if (!isCronosError(error, "CLOSED")) throw error;
          left = 0;
          return undefined;
        });
        running.isRepeated ||= calls === undefined;
        // An exclusive transaction may discard this attempt, and would discard the next one.
        await work.beforeCommit();
        if (this.#running !== running) return undefined;
        if (calls?.isValid() === true || left === 0) {
          this.#isCommitting = true;
          return { committed: commit(calls) };
        }
        running.isRepeated = true;
      }
    } finally {
      this.#end(running);
    }
  }

  async #attempt<T>(work: SlicedWork<T>, running: Running): Promise<FinishedCalls<T> | undefined> {
    const { clock, shard, stager, longWrites } = this.#deps;
    // Each slice counts as a request's first, and so overtakes those of long queries.
    const nextSlice = () => schedulerOf(clock).join()();
    await nextSlice();
    if (this.#running !== running) return undefined;
    running.isValid = true;
    running.footprint.beginAttempt();
    // One time for all slices keeps the order of events whose due time passes meanwhile.
    const operation = new PausableOperation(this.#deps, running.footprint, shard.now);
    const outcome: Outcome<T> = { results: [] };
    const steps = runCalls(work, operation, outcome);
    const isValid = (): boolean => running.isValid && operation.areConditionsMet;
    for (let hasMore = true; hasMore;) {
      longWrites.checkTime();
      hasMore = work.slice(operation, () => this.#slice(operation, steps, work.sliceStepsMax));
      await nextSlice();
      if (!isValid() || running.footprint.isHeldTooLate) return undefined;
    }
    await operation.seal(stager);
    await nextSlice();
    if (!isValid()) return undefined;
    const adoptIn = (tx: Transaction): boolean => {
      if (!(tx instanceof OperationTransaction)) return false;
      if (!isValid() || running.footprint.isWrittenBy(tx)) return false;
      operation.adoptIn(tx);
      return true;
    };
    return { ...outcome, isValid, adoptIn };
  }

  /** Returns whether further steps follow. */
  #slice(operation: PausableOperation, steps: Steps<void>, stepsMax: number): boolean {
    const { clock } = this.#deps;
    const began = clock.monotonic();
    operation.resume();
    const end = began + Math.max(SLICE_MS, WORK_PER_REDO * (clock.monotonic() - began));
    try {
      for (let left = stepsMax; steps.next().done !== true; left--)
        if (left === 1 || clock.monotonic() >= end) return true;
      return false;
    } finally {
      operation.pause();
    }
  }
}

function* runCalls<T>(
  work: SlicedWork<T>,
  operation: PausableOperation,
  outcome: Outcome<T>,
): Steps<void> {
  const { results } = outcome;
  while (results.length < work.count) {
    const done = yield* operation.tryCall(work.call(operation, results.length));
    if ("failure" in done) return void (outcome.failure = done.failure);
    results.push(done.result);
    yield;
  }
}
