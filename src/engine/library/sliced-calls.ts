/**
 * Consecutive calls on events that a commit applies. Whether they are slow depends on the data, so
 * the commit just begins. If it takes too long, it is undone, the calls run in time slices
 * (shard/sliced-operations.ts), and the commit runs again and adopts them.
 */
import { must } from "../../base/assert.ts";
import { isCronosError } from "../../base/errors.ts";
import { finishSteps, wrapEachStep } from "../../base/steps.ts";
import type { Steps } from "../../base/steps.ts";
import type { EventsModel } from "../../models/events/events-model.ts";
import { TopicHolds } from "../../models/events/topic-holds.ts";
import type { TopicName } from "../../models/events/topic-holds.ts";
import type { Clock } from "../../ports/clock.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { isInternalError } from "../../shard/operation.ts";
import { LongCommitError } from "../../shard/sliced-operations.ts";
import type { FinishedCalls, SlicedResults } from "../../shard/sliced-operations.ts";
import type { Transaction } from "../../shard/transaction.ts";
import { isPauseUnsafe } from "./protected-attempt.ts";
import { onChildrenNeeded, publishChildrenFirst } from "./sliced-children.ts";
import { isFinalFailure } from "./sliced-failure.ts";
import { slicedRangeOf, suspendTimeouts } from "./sliced-outcomes.ts";

/** When a commit counts as long, and how many steps a slice has at most. Only tests change this. */
export const slicedCallLimits = { ms: 50, stepsMin: 4, stepsMax: 2_000, sliceStepsMax: 2_000 };

/** A step that is faster, and writes nothing, belongs to a call that was applied with its group. */
const WORKING_STEP_MS = 0.1;
/** So many calls predict the time of the others; fewer do beside another sliced commit. */
const SAMPLE_CALLS = { alone: 64, besideOther: 16 };
/** The first calls are slower than the others, so a prediction must exceed the limit by this factor. */
const PREDICTION_MARGIN = 6;
/**
 * The smaller margin of a prediction from a `sample` of this share of the limit. A commit of that
 * length would be undone at the limit anyway, and would then lose more work.
 */
const WARM_PREDICTION = { sample: 1 / 5, margin: 2 };
/**
 * Shares of the limit. If other commits have just taken `recent`, this one may take only `allowed`,
 * because their times would add up. It predicts that after `sample`.
 */
const CROWDED = { recent: 1 / 2, allowed: 1 / 5, sample: 1 / 20 };

/** It must leave no scan open and no shared buffer filled when it yields. */
export type SlicedCall<T = void> = (tx: Transaction) => Steps<T>;

export interface SlicedCallsOptions {
  readonly model: EventsModel;
  readonly clock: Clock;
  /** The topics that the calls name. */
  readonly topics: () => Iterable<TopicName>;
  /** The transaction, unless it is already decided or the call commits by itself. */
  readonly transaction?: InteractiveTransaction | undefined;
  /** Without a transaction, this repeats the waits that precede the commit. */
  readonly beforeCommit?: (() => Promise<void> | undefined) | undefined;
  /** Runs each step of the calls. */
  readonly aroundStep?: (<R>(step: () => R) => R) | undefined;
  /** Called before the first slice. */
  readonly onLong?: (() => void) | undefined;
}

export class SlicedCalls<T = void> {
  readonly #calls: SlicedCall<T>[] = [];
  /** For each call, the id of the delivery whose outcome it stores. */
  readonly #deliveryIds: (string | undefined)[] = [];
  /** The position of the first call that runs in slices. */
  #from = 0;
  readonly #options: SlicedCallsOptions;
  #wasLong = false;
  #wasRefused = false;
  #adopt: ((tx: Transaction) => SlicedResults<T> | undefined) | undefined;
  #adopted: SlicedResults<T> | undefined;
  #spent = { steps: 0, ms: 0, longestMs: 0, isCrowded: false };

  constructor(options: SlicedCallsOptions) {
    this.#options = options;
  }

  get length(): number {
    return this.#calls.length;
  }

  add(call: SlicedCall<T>, deliveryId?: string): void {
    this.#calls.push(call);
    this.#deliveryIds.push(deliveryId);
  }

  removeLast(): void {
    this.#calls.pop();
    this.#deliveryIds.pop();
  }

  /** The commit must call this for each position in order. It may throw LongCommitError. */
  apply(tx: Transaction, at: number): T {
    if (at === 0) this.#spent = { steps: 0, ms: 0, longestMs: 0, isCrowded: false };
    const index = at - this.#from;
    if (index === 0) this.#adopted = this.#adopt?.(tx);
    if (index >= 0 && this.#adopted !== undefined) {
      const { results, failure } = this.#adopted;
      if (index < results.length) return results[index] as T;
      if (failure !== undefined) throw failure;
    }
    const call = this.#wrap(must(this.#calls[at])(tx));
    const { model, clock } = this.#options;
    if (this.#wasLong || !model.sliced.isAvailable) return finishSteps(call);
    const steps = onChildrenNeeded(model.largeBatches.backlog, call, () => this.#startAgain());
    for (let isFirst = true; ; isFirst = false) {
      const { writtenBytes } = tx;
      const began = clock.monotonic();
      const step = steps.next();
      // Few calls of one step each need no timing.
      if (isFirst && step.done === true && this.length < 2 * slicedCallLimits.stepsMin)
        return step.value;
      const ms = clock.monotonic() - began;
      const isLong =
        (ms >= WORKING_STEP_MS || tx.writtenBytes !== writtenBytes) && this.#count(ms, at);
      // Starting again is not worth it after half of the work.
      if (isLong && (step.done !== true || this.length - at > this.#spent.steps))
        this.#startAgain();
      if (step.done === true) return step.value;
    }
  }

  #wrap(steps: Steps<T>): Steps<T> {
    const { aroundStep } = this.#options;
    return aroundStep === undefined ? steps : wrapEachStep(steps, aroundStep);
  }

  /** Counts a step, and returns whether the commit is long. Slices cannot shorten its longest step. */
  #count(ms: number, at: number): boolean {
    const { model, clock } = this.#options;
    const spent = this.#spent;
    const recentMs = model.sliced.unsliced.add(ms, clock.monotonic(), slicedCallLimits.ms);
    if (spent.steps === 0) spent.isCrowded = recentMs >= CROWDED.recent * slicedCallLimits.ms;
    spent.ms += ms;
    spent.longestMs = Math.max(spent.longestMs, ms);
    // Commits that have waited for a sliced one begin in the same turn, so they must give up sooner.
    const isEarly = model.sliced.ended !== undefined && at * 20 < this.length;
    const isSlow =
      spent.ms - spent.longestMs >= slicedCallLimits.ms / (isEarly ? 5 : 1) || this.#willBeSlow(at);
    return ++spent.steps >= (isSlow ? slicedCallLimits.stepsMin : slicedCallLimits.stepsMax);
  }

  #willBeSlow(at: number): boolean {
    const { steps, ms, longestMs, isCrowded } = this.#spent;
    const isAlone = this.#options.model.sliced.ended === undefined;
    // A group does the work of its later calls too, so it predicts nothing.
    if (steps < at || at < (isAlone ? SAMPLE_CALLS.alone : SAMPLE_CALLS.besideOther)) return false;
    const sample = (ms - longestMs) / slicedCallLimits.ms;
    const margin = sample >= WARM_PREDICTION.sample ? WARM_PREDICTION.margin : PREDICTION_MARGIN;
    const share = isCrowded && sample >= CROWDED.sample ? CROWDED.allowed : margin;
    const limitMs = share * slicedCallLimits.ms;
    return ((ms - longestMs) / at) * this.length >= limitMs;
  }

  #startAgain(): void {
    const { model, transaction } = this.#options;
    if (this.#wasLong) return;
    this.#wasLong = true;
    if (transaction?.mayPause === false) return;
    if (model.sliced.ended !== undefined && transaction?.mustNotConflict === true) {
      // It must overtake the other commit, which may write what it has read.
      if (model.sliced.writersResume !== undefined || isPauseUnsafe(transaction)) return;
    }
    throw new LongCommitError((commit) => this.#runInSlices(commit));
  }

  #runInSlices<R>(commit: () => Promise<R>): Promise<R> {
    const { model, topics, transaction, onLong } = this.#options;
    const named = [...topics()];
    const { from, to } = slicedRangeOf(model, this.#deliveryIds, named);
    this.#from = from;
    let holds: TopicHolds;
    const allowTimeouts = suspendTimeouts(model, this.#deliveryIds);
    onLong?.();
    const work = {
      count: to - from,
      sliceStepsMax: slicedCallLimits.sliceStepsMax,
      delaysWriters: transaction?.mustNotConflict === true,
      begin: () => (holds = new TopicHolds(model, named)),
      call: (tx: Transaction, at: number) =>
        this.#wrap(
          publishChildrenFirst(tx, model.largeBatches.backlog, must(this.#calls[from + at])),
        ),
      slice: (tx: Transaction, run: () => boolean) => {
        transaction?.keepPriority();
        return holds.during(tx, run);
      },
      beforeCommit: () => transaction?.resumeCommit() ?? this.#options.beforeCommit?.(),
      release: () => {
        this.#adopt = undefined;
        holds.release();
      },
    };
    return model.sliced
      .run(work, (sliced) => {
        this.#adopt = sliced && ((tx) => this.#tryToAdopt(tx, sliced, holds));
        return commit();
      })
      .finally(allowTimeouts);
  }

  /** Returns undefined, and changes nothing, if the commit must run the calls itself. */
  #tryToAdopt(
    tx: Transaction,
    sliced: FinishedCalls<T>,
    holds: TopicHolds,
  ): SlicedResults<T> | undefined {
    const { results, failure } = sliced;
    const isFinal = failure !== undefined && isFinalFailure(tx, failure);
    try {
      return tx.savepoint(() => {
        if (!sliced.adoptIn(tx)) return undefined;
        holds.adopted(tx);
        return isFinal ? sliced : { results };
      });
    } catch (error) {
      // The calls would write as much in one step.
      if (!isCronosError(error) || isInternalError(error) || error.code === "TOO_LARGE")
        throw error;
      if (error.code === "LIMIT_EXCEEDED") this.#sliceAgain();
      return undefined;
    }
  }

  /** Others have filled a quota since it was checked. Only the calls can tell whether they still fit. */
  #sliceAgain(): void {
    const { model, transaction } = this.#options;
    // Writers continue before the slices begin again.
    if (this.#wasRefused || model.sliced.isClosed || transaction?.mustNotConflict === true) return;
    this.#wasRefused = true;
    throw new LongCommitError((commit) => this.#runInSlices(commit));
  }
}
