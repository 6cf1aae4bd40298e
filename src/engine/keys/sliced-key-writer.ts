/**
 * Runs a large write on keys in time slices, and keeps it atomic. Each slice is one operation. All
 * but the last write only a hidden collection (hidden-collections.ts), and most writes end in their
 * first slice. A write that changes keys before its end, or has very many, runs in a transaction
 * instead (transaction-write.ts). See docs/design/large-keys.md.
 *
 * Invariant: a slice runs only if the write's keys are as its first slice saw them. So the write
 * takes effect as if all of it had run in its last slice. If a key has changed, it starts again.
 * Other writers can avoid causing that by waiting for their turn (key-turns.ts). Those that cannot,
 * such as the commits of transactions, wait for the further attempts (attempt-priority.ts).
 */
import { must } from "../../base/assert.ts";
import type { ClusterCapabilities } from "../../base/capabilities.ts";
import { CronosError, isCronosError } from "../../base/errors.ts";
import type { Key } from "../../base/key.ts";
import { SerialQueue } from "../../base/serial-queue.ts";
import { finishSteps, forEachInSteps } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { KeyOperationContext } from "../../models/keys/keys.ts";
import { removeOnCopy } from "../../models/keys/remove-on-copy.ts";
import type { Clock } from "../../ports/clock.ts";
import { runInSlices, runSlice } from "../../ports/run-slice.ts";
import { schedulerOf, TIME_SLICE_MS } from "../../ports/scheduler.ts";
import type { KeyRangeSet, RetryPriority } from "../../shard/retry-priorities.ts";
import { notWritableError } from "../../shard/shard-errors.ts";
import type { Shard } from "../../shard/shard.ts";
import { rowsOfKeys, takeAttemptPriority } from "./attempt-priority.ts";
import { HiddenCollectionCleaner } from "./hidden-collection-cleaner.ts";
import { KeyChangeDetector } from "./key-change-detector.ts";
import { KeyTurns } from "./key-turns.ts";
import type { Place, WritePlace } from "./key-turns.ts";
import type { SlicedKeyWrite, SlicedWriteCaller, SlicedWriteRoute } from "./sliced-key-write.ts";
import { SlicedTransaction } from "./sliced-transaction.ts";
import { abandonSteps, keysAtFixedTime, writeInTransaction } from "./transaction-write.ts";
import type { TransactionWrite, TransactionWriteOutcome } from "./transaction-write.ts";

export type { SlicedKeyWrite, SlicedWriteCaller, SlicedWriteRoute };

/** After this many attempts, the write runs without pauses, so that nothing can interfere. */
const PAUSED_ATTEMPTS_MAX = 5;
/** Delaying the expiry also delays its notifications, so the first protected attempt does without. */
const ATTEMPTS_BEFORE_DELAYING_EXPIRY = 2;
/** Starting to watch more keys than this takes longer than a slice. */
const WATCHED_KEYS_MAX = 1_024;
/** A transaction costs more and causes a flush, so an operation first gets this long to end. */
const SINGLE_OPERATION_MS = 16;
/** The steps that fill a hidden collection get this long. Applying their rows takes the rest of the slice. */
const FILLING_MS = TIME_SLICE_MS / 2;

/** Undoes an operation that could neither end nor pause. */
class NeedsTransaction extends Error {}

export interface SlicedKeyWriterOptions {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly capabilities: ClusterCapabilities;
}

interface Attempt<T> {
  readonly tx: SlicedTransaction;
  readonly steps: Steps<T>;
}

interface PausedAttempt<T> {
  readonly attempt: Attempt<T>;
  /** The last attempt needs none, because nothing else runs between its slices. */
  readonly watch: KeyChangeDetector | undefined;
}

interface Running<T> {
  readonly caller: SlicedWriteCaller;
  write: SlicedKeyWrite<T>;
  /** The attempt that the next slice continues, unless its keys have changed. */
  paused?: PausedAttempt<T> | undefined;
  attempts: number;
  /** It protects the current attempt, unless that is the first. */
  priority?: RetryPriority | undefined;
  /** The rows of the last attempt in a transaction, which include the keys that it could not name. */
  conflictedRows?: KeyRangeSet | undefined;
  transaction: "possible" | "needed" | "impossible";
}

type Result<T> = { readonly value: T } | undefined;

export class SlicedKeyWriter {
  enterRoute: (() => SlicedWriteRoute) | undefined;
  readonly turns: KeyTurns;
  readonly #options: SlicedKeyWriterOptions;
  readonly #cleaner: HiddenCollectionCleaner;
  readonly #delayingExpiry = new Set<RetryPriority>();
  #rollbacks = 0;
  /** Writes in transactions run one at a time, because each holds all its rows in memory. */
  readonly #transactions = new SerialQueue();

  constructor(options: SlicedKeyWriterOptions) {
    this.#options = options;
    this.turns = new KeyTurns(options.shard.reservations);
    this.#cleaner = new HiddenCollectionCleaner(options.shard, options.clock);
    options.shard.attach({ rebuild: () => void this.#rollbacks++ });
  }

  get isIdle(): boolean {
    return this.turns.isIdle;
  }

  /** Returns a promise while the removal of expired keys must wait for an attempt. Ask again afterwards. */
  whenExpiryMayRun(): Promise<void> | undefined {
    for (const priority of this.#delayingExpiry) return priority.ended;
    return undefined;
  }

  /** Returns a promise only if the write needs more than one slice. */
  run<T>(caller: SlicedWriteCaller, write: SlicedKeyWrite<T>): T | Promise<T> {
    const running: Running<T> = { caller, write, attempts: 0, transaction: "possible" };
    const result = this.#slice(running);
    if (result !== undefined) return result.value;
    const delaysReads = write.delaysReads === true;
    const wasBlocked = caller.wasBlocked === true;
    const mayQueue = !delaysReads && !wasBlocked;
    const place = this.turns.addWrite({ delaysReads, wasBlocked, mayQueue });
    return this.#options.shard.longWrites
      .run(() => this.#continue(running, place))
      .finally(() => {
        this.#endAttempt(running);
        if (!wasBlocked) return this.turns.removeWrite(place);
        // The key's other blocked clients are served during this pause, before waiting commands.
        // Reads see only durable rows, so they must also wait for the log.
        void schedulerOf(this.#options.clock)
          .nextSlice()
          .then(() => this.#options.shard.tipDurable().catch(() => {}))
          .then(() => this.turns.removeWrite(place));
      });
  }

  close(): void {
    this.#cleaner.close();
  }

  async #continue<T>(running: Running<T>, place: WritePlace): Promise<T> {
    const { shard, clock } = this.#options;
    const { caller, write } = running;
    const nextSlice = schedulerOf(clock).join();
    const route = this.enterRoute?.();
    const rollbacks = this.#rollbacks;
    const names: Key[] = [];
    const whenWritable = async <R>(run: () => R): Promise<R> => {
      const checked = (): Result<R> => {
        shard.longWrites.checkTime();
        // The client's reply will report the lost slices, so the write must not take effect.
        if (this.#rollbacks !== rollbacks) throw lostSlicesError(shard.cause);
        // An exclusive transaction may have begun while this slice waited for a lock.
        return shard.retryPriorities.exclusive === undefined ? { value: run() } : undefined;
      };
      for (; ; await nextSlice()) {
        const room = caller.room();
        if (room !== undefined) await room;
        const result = await (route === undefined ? checked() : route.whenUnlocked(names, checked));
        if (result !== undefined) return result.value;
      }
    };
    const slice = (): Result<T> => {
      let result = this.#slice(running);
      while (result === undefined && running.attempts > PAUSED_ATTEMPTS_MAX)
        result = this.#slice(running);
      return result;
    };
    try {
      const before = new Set<Place>();
      const add = (row: Key): void => {
        place.rows.add(row);
        this.turns.findPlacesBefore(place, row, before);
        if (route !== undefined) names.push(row);
      };
      await runInSlices(visitHeaderRows(write, caller.keys(), add), clock);
      if (before.size > 0) await this.#queue(running, place, before);
      for (;;) {
        await this.#beforeSlice(running, nextSlice);
        const result = await (running.transaction === "needed"
          ? this.#inTransaction(running, { shard, clock, caller, nextSlice, whenWritable })
          : whenWritable(slice));
        if (result !== undefined) return result.value;
      }
    } finally {
      route?.leave();
    }
  }

  /** Discards the first slice, and waits until no place on the write's keys is before it. */
  async #queue<T>(running: Running<T>, place: WritePlace, before: Set<Place>): Promise<void> {
    const { shard, clock } = this.#options;
    const { caller, write } = running;
    const nextSlice = schedulerOf(clock).join();
    const find = (row: Key): void => this.turns.findPlacesBefore(place, row, before);
    this.#endAttempt(running);
    running.attempts = 0;
    // Without this pause, the first slices of all waiting commands would run in one piece.
    await nextSlice();
    while (before.size > 0) {
      await this.turns.queue(place, before);
      // The commands that the end of a write has woken start during this pause.
      await caller.room();
      await nextSlice();
      shard.longWrites.checkTime();
      this.turns.resume(place);
      before.clear();
      await runInSlices(visitHeaderRows(write, caller.keys(), find), clock);
    }
  }

  async #beforeSlice<T>(running: Running<T>, nextSlice: () => Promise<void>): Promise<void> {
    const { shard } = this.#options;
    const { retryPriorities } = shard;
    if (running.paused === undefined && running.transaction !== "needed")
      await this.#protect(running);
    const { priority } = running;
    const room = shard.roomForBulk();
    if (room !== undefined) await (priority ? retryPriorities.excuse(priority, room) : room);
    await (priority ? retryPriorities.nextSlice(priority) : nextSlice());
  }

  /** Must be called before an attempt starts. */
  async #protect<T>(running: Running<T>): Promise<void> {
    const { shard, clock } = this.#options;
    const { attempts, caller, write } = running;
    if (attempts === 0) return;
    const spaces = spacesOf(write, caller.keys()).map((it) => it.space);
    const rows =
      running.conflictedRows ?? (await runInSlices(rowsOfKeys(spaces, write.keys), clock));
    const priority = await takeAttemptPriority(shard, { attempts, rows, spaces });
    running.priority = priority;
    if (priority === undefined || attempts < ATTEMPTS_BEFORE_DELAYING_EXPIRY) return;
    this.#delayingExpiry.add(priority);
    void priority.ended.then(() => this.#delayingExpiry.delete(priority));
  }

  async #inTransaction<T>(
    running: Running<T>,
    request: Omit<TransactionWrite<T>, "write">,
  ): Promise<Result<T>> {
    let outcome: TransactionWriteOutcome<T>;
    try {
      outcome = await this.#transactions.run(async () => {
        await request.nextSlice();
        await this.#protect(running);
        return writeInTransaction({ ...request, write: running.write, priority: running.priority });
      });
    } catch (error) {
      if (this.#restartsOnCopy(running, error)) return undefined;
      throw error;
    }
    this.#endAttempt(running);
    if (outcome !== "unsuitable" && "value" in outcome) return outcome;
    if (outcome !== "unsuitable") running.conflictedRows = outcome.conflict;
    if (outcome === "unsuitable" || ++running.attempts >= PAUSED_ATTEMPTS_MAX)
      running.transaction = "impossible";
    return undefined;
  }

  /** Runs the next slice, and returns the result if it was the last. */
  #slice<T>(running: Running<T>): Result<T> {
    const { caller, write } = running;
    const { shard, clock, capabilities } = this.#options;
    const keys = caller.keys();
    const { paused } = running;
    if (paused !== undefined && isOutdated(paused, keys)) return void this.#endAttempt(running);
    const isLast = running.attempts >= PAUSED_ATTEMPTS_MAX;
    let attempt = paused?.attempt;
    let isSliced = attempt !== undefined;
    let step: IteratorResult<undefined, T>;
    try {
      step = caller.write((operation) => {
        attempt ??= startAttempt(
          new SlicedTransaction(operation, capabilities, keys.now),
          write,
          isLast ? keysAtFixedTime(keys) : keys,
        );
        attempt.tx.resume(operation);
        const last = runOperationSteps(attempt, running, clock);
        isSliced ||= last.done !== true;
        if (last.done === true) attempt.tx.end();
        else attempt.tx.endSlice();
        return last;
      });
    } catch (error) {
      attempt?.tx.pause();
      if (error instanceof NeedsTransaction) {
        if (attempt !== undefined) abandonSteps(attempt.steps);
        this.#endAttempt(running);
        running.transaction = "needed";
        return undefined;
      }
      if (this.#restartsOnCopy(running, error)) return undefined;
      if (!isSliced || !lacksSpace(error)) throw error;
      // The old value and the hidden one need space at the same time. In a transaction or a single
      // operation, only their difference counts.
      this.#endAttempt(running);
      if (running.transaction === "possible") {
        running.transaction = "needed";
        return undefined;
      }
      return { value: caller.write((tx) => finishSteps(write.steps(tx, keys))) };
    }
    if (step.done === true) return { value: step.value };
    if (attempt?.tx.hidden !== undefined) this.#cleaner.keep(attempt.tx.hidden);
    if (attempt !== undefined && running.paused === undefined) {
      running.paused = {
        attempt,
        watch: isLast
          ? undefined
          : new KeyChangeDetector(shard, spacesOf(write, keys), [...write.keys]),
      };
      running.attempts++;
    }
    return undefined;
  }

  /** Replaces a removal that was too large by one on a copy of its key. Returns whether it did. */
  #restartsOnCopy<T>(running: Running<T>, error: unknown): boolean {
    const { write } = running;
    if (write.isRemoval !== true || !isCronosError(error, "TOO_LARGE")) return false;
    const [key] = write.keys;
    this.#endAttempt(running);
    running.transaction = "possible";
    running.write = {
      ...write,
      isRemoval: false,
      steps: (tx, keys) =>
        removeOnCopy(tx, keys, { key: must(key), start: () => write.steps(tx, keys) }),
    };
    return true;
  }

  #endAttempt<T>(running: Running<T>): void {
    const { paused } = running;
    running.priority?.end();
    running.paused = running.priority = undefined;
    paused?.watch?.close();
    const hidden = paused?.attempt.tx.hidden;
    if (hidden !== undefined) this.#cleaner.release(hidden);
  }
}

/** Runs the steps of one operation. It may pause only if it has changed nothing that can be seen. */
function runOperationSteps<T>(
  { tx, steps }: Attempt<T>,
  running: Running<T>,
  clock: Clock,
): IteratorResult<undefined, T> {
  const step = runSlice(steps, clock, tx.hidden === undefined ? TIME_SLICE_MS : FILLING_MS);
  if (step.done === true) return step;
  const isPossible = running.transaction === "possible" && running.attempts < PAUSED_ATTEMPTS_MAX;
  if (
    !tx.hasVisibleWrites &&
    running.write.usesOtherKeys !== true &&
    !(isPossible && running.write.keys.length > WATCHED_KEYS_MAX)
  )
    return step;
  if (!isPossible) return { done: true, value: finishSteps(steps) };
  const last = runSlice(steps, clock, SINGLE_OPERATION_MS);
  if (last.done !== true) throw new NeedsTransaction();
  return last;
}

function isOutdated<T>(
  { attempt: { tx }, watch }: PausedAttempt<T>,
  keys: KeyOperationContext,
): boolean {
  if (watch === undefined) return false;
  return watch.hasChanged(keys) || tx.hasKeyExpired(keys.now) || tx.isFormatOutdated;
}

function* visitHeaderRows<T>(
  write: SlicedKeyWrite<T>,
  keys: KeyOperationContext,
  visit: (row: Key) => void,
): Steps<void> {
  for (const space of spacesOf(write, keys).map((it) => it.space)) {
    yield* forEachInSteps(write.keys, (key) => {
      const row = space.header(key);
      visit(row);
      return row.length;
    });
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
