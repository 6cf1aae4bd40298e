/**
 * Runs a large write on keys in time slices, and keeps it atomic. Each slice is one operation. All
 * but the last write only a hidden collection (hidden-collections.ts), and most writes end in their
 * first slice. See docs/design/large-keys.md.
 *
 * Invariant: a slice runs only if the write's keys are as its first slice saw them. So the write
 * takes effect as if all of it had run in its last slice. If a key has changed, it starts again.
 * Other writers can avoid causing that by waiting for whenFree().
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { finishSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { SteppedTransaction } from "../../models/keys/hidden-collections.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import type { Clock } from "../../ports/clock.ts";
import { schedulerOf } from "../../ports/scheduler.ts";
import { notWritableError } from "../../shard/shard-errors.ts";
import type { Shard } from "../../shard/shard.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { HiddenCollectionCleaner } from "./hidden-collection-cleaner.ts";
import { KeyChangeDetector } from "./key-change-detector.ts";
import { runSlice } from "./run-slice.ts";
import { SlicedTransaction } from "./sliced-transaction.ts";

/** After this many attempts, the write runs without pauses, so that nothing can interfere. */
const PAUSED_ATTEMPTS_MAX = 3;

export interface SlicedKeyWrite<T> {
  /** All keys that the write reads or changes. */
  readonly keys: readonly Key[];
  /** Returns a second keyspace in which the write uses the same names. */
  readonly alsoIn?: () => KeyOperationContext;
  /** Starts the write. It may be called again, so it must have no other effects. */
  steps(tx: SteppedTransaction, keys: KeyOperationContext): Steps<T>;
}

/** The client on whose behalf a sliced write runs. */
export interface SlicedWriteCaller {
  /** Returns the context for an operation that starts now. Throws if the write must end. */
  keys(): KeyOperationContext;
  write<T>(operation: (tx: Transaction) => T): T;
  /** Returns a promise if the client must not write now. */
  room(): Promise<void> | undefined;
}

/** With several shards, keeps a write's keys on this shard until leave(). */
export interface SlicedWriteRoute {
  /** Calls `run` once no cross-shard transaction holds the keys with these header rows. */
  whenUnlocked<T>(names: readonly Key[], run: () => T): T | Promise<T>;
  leave(): void;
}

export interface SlicedKeyWriterOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly olderNode: () => string | undefined;
}

interface Attempt<T> {
  readonly tx: SlicedTransaction;
  readonly steps: Steps<T>;
}

interface Running<T> {
  readonly caller: SlicedWriteCaller;
  readonly write: SlicedKeyWrite<T>;
  /** The attempt that the next slice continues, unless its keys have changed. */
  paused?: { readonly attempt: Attempt<T>; readonly watch: KeyChangeDetector } | undefined;
  attempts: number;
}

type Result<T> = { readonly value: T } | undefined;

export class SlicedKeyWriter {
  enterRoute: (() => SlicedWriteRoute) | undefined;
  readonly #options: SlicedKeyWriterOptions;
  readonly #cleaner: HiddenCollectionCleaner;
  /** The end of each write that needs several slices, with the header rows of its keys. */
  readonly #running = new Map<ReadonlySet<Key>, Promise<void>>();
  #rollbacks = 0;

  constructor(options: SlicedKeyWriterOptions) {
    this.#options = options;
    this.#cleaner = new HiddenCollectionCleaner(options.shard, options.clock);
    options.shard.attach({ rebuild: () => void this.#rollbacks++ });
  }

  get isIdle(): boolean {
    return this.#running.size === 0;
  }

  /** Returns a promise if a sliced write uses one of these header rows. Ask again afterwards. */
  whenFree(names: readonly Key[]): Promise<void> | undefined {
    for (const [used, ended] of this.#running) if (names.some((it) => used.has(it))) return ended;
    return undefined;
  }

  /** Returns a promise only if the write needs more than one slice. */
  run<T>(caller: SlicedWriteCaller, write: SlicedKeyWrite<T>): T | Promise<T> {
    const running: Running<T> = { caller, write, attempts: 0 };
    const result = this.#slice(running);
    if (result !== undefined) return result.value;
    const names = spacesOf(write, caller.keys()).flatMap(({ space }) =>
      write.keys.map((key) => space.header(key)),
    );
    const used = new Set(names);
    const done = this.#options.shard.longWrites
      .run(() => this.#continue(running, names))
      .finally(() => {
        this.#running.delete(used);
        this.#endAttempt(running);
      });
    const ignore = (): void => {};
    this.#running.set(used, done.then(ignore, ignore));
    return done;
  }

  close(): void {
    this.#cleaner.close();
  }

  async #continue<T>(running: Running<T>, names: readonly Key[]): Promise<T> {
    const { shard, clock } = this.#options;
    const nextSlice = schedulerOf(clock).join();
    const route = this.enterRoute?.();
    const rollbacks = this.#rollbacks;
    const slice = (): Result<T> => {
      shard.longWrites.checkTime();
      // The client's reply will report the lost slices, so the write must not take effect.
      if (this.#rollbacks !== rollbacks) throw lostSlicesError(shard.cause);
      // An exclusive transaction may have begun while this slice waited for a lock.
      if (shard.retryPriorities.exclusive !== undefined) return undefined;
      let result = this.#slice(running);
      while (result === undefined && running.attempts > PAUSED_ATTEMPTS_MAX)
        result = this.#slice(running);
      return result;
    };
    try {
      for (;;) {
        await nextSlice();
        const room = running.caller.room();
        if (room !== undefined) await room;
        const result = await (route === undefined ? slice() : route.whenUnlocked(names, slice));
        if (result !== undefined) return result.value;
      }
    } finally {
      route?.leave();
    }
  }

  /** Runs the next slice, and returns the result if it was the last. */
  #slice<T>(running: Running<T>): Result<T> {
    const { caller, write } = running;
    const { shard, clock, olderNode } = this.#options;
    const keys = caller.keys();
    const { paused } = running;
    if (
      paused !== undefined &&
      (paused.watch.hasChanged(keys) || paused.attempt.tx.isFormatOutdated)
    )
      this.#endAttempt(running);
    let attempt = running.paused?.attempt;
    let isSliced = attempt !== undefined;
    let step: IteratorResult<undefined, T>;
    try {
      step = caller.write((operation) => {
        attempt ??= startAttempt(new SlicedTransaction(operation, olderNode), write, keys);
        attempt.tx.resume(operation);
        const last = runSlice(attempt.steps, clock);
        isSliced ||= last.done !== true;
        if (last.done === true) attempt.tx.end();
        else attempt.tx.endSlice();
        return last;
      });
    } catch (error) {
      attempt?.tx.pause();
      if (!isSliced || !lacksSpace(error)) throw error;
      // The old value and the hidden one need space at the same time. In a single operation, only
      // their difference counts.
      this.#endAttempt(running);
      return { value: caller.write((tx) => finishSteps(write.steps(tx, keys))) };
    }
    if (step.done === true) return { value: step.value };
    if (attempt?.tx.hidden !== undefined) this.#cleaner.keep(attempt.tx.hidden);
    if (attempt !== undefined && running.paused === undefined) {
      running.paused = {
        attempt,
        watch: new KeyChangeDetector(shard, spacesOf(write, keys), write.keys),
      };
      running.attempts++;
    }
    return undefined;
  }

  #endAttempt<T>(running: Running<T>): void {
    const { paused } = running;
    running.paused = undefined;
    paused?.watch.close();
    const hidden = paused?.attempt.tx.hidden;
    if (hidden !== undefined) this.#cleaner.release(hidden);
  }
}

function startAttempt<T>(
  tx: SlicedTransaction,
  write: SlicedKeyWrite<T>,
  keys: KeyOperationContext,
): Attempt<T> {
  return { tx, steps: write.steps(tx, keys) };
}

function spacesOf<T>(
  { alsoIn }: SlicedKeyWrite<T>,
  keys: KeyOperationContext,
): [KeyOperationContext, ...KeyOperationContext[]] {
  return alsoIn === undefined ? [keys] : [keys, alsoIn()];
}

function lacksSpace(error: unknown): boolean {
  return isCronosError(error, "DISK_FULL") || isCronosError(error, "LIMIT_EXCEEDED");
}

function lostSlicesError(cause: CronosError | undefined): CronosError {
  if (cause !== undefined) return notWritableError(cause);
  return new CronosError("UNAVAILABLE", "Write was interrupted by a failure of the log");
}
