/**
 * Reads what a query finds, step by step, from one state of the database.
 *
 *   atomically() is running   all in one go
 *   in a transaction          the transaction, over as many turns of the event loop as it takes
 *   otherwise                 what the session sees now. What does not end within this turn goes on
 *                             in a snapshot, which shows the same; if the session saw writes that
 *                             were not durable, it begins again once they are.
 */
import { CronosError } from "../../base/errors.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { withPauses } from "../../mql/pauses.ts";
import type { SharedMemory } from "../../mql/query-context.ts";
import type { Steps } from "../../mql/steps.ts";
import type { Clock } from "../../ports/clock.ts";
import { within } from "../../ports/sleep.ts";
import type { Shard } from "../../shard/shard.ts";
import type { ReadView, Snapshot } from "../../store/base-tree.ts";
import type { CallContext } from "../sessions/call-context.ts";
import type { MaybePromise } from "./documents-api.ts";
import { MovingView } from "./moving-view.ts";

/** Then others have a turn. */
export const SLICE_MS = 4;
/** Items between two looks at the clock. */
const STEP_ITEMS = 32;

/** A reader that waits for other shards looks so often at its time limit and for killOp. */
const AWAITED_MS_MAX = 100;

/** What to do next: read on, stop for now, or end. */
export type Wish = "more" | "pause" | "end";

/** Takes what is read. */
export interface Taker<T> {
  take(item: T): Wish;
  /** Everything that was taken since the call of read() comes again. */
  clear(): void;
}

export interface StepReaderParts {
  readonly shard: Shard;
  readonly clock: Clock;
  readonly context: CallContext;
  /** Called again if reading has to begin again. */
  readonly open: (view: ReadView) => Steps<unknown>;
  /** What large intermediate values of expressions count against. */
  readonly memory?: SharedMemory | undefined;
  readonly maxTimeMs?: number | undefined;
  /** Whether the rest may be read in a newer state when the old one costs too much disk space. */
  readonly mayMoveOn?: (() => boolean) | undefined;
  /** It goes on when the client is gone that has asked: it is part of a write. */
  readonly isOfWrite?: boolean | undefined;
  /** The steps read from other shards instead of the view. */
  readonly inputs?: AwaitedInputs | undefined;
}

export interface AwaitedInputs {
  /** What the steps wait for at their pause, if anything. It does not reject. */
  readonly awaited: Promise<void> | undefined;
  close(): void;
}

export class StepReader<T> {
  readonly #parts: StepReaderParts;
  readonly #deadline: number;
  #view: MovingView;
  /** Undefined: nothing was read yet. Then the state is that of the first read. */
  #steps: Iterator<unknown> | undefined;
  #snapshot: Snapshot | undefined;
  /** It is on a state that lasts over turns: a transaction or a snapshot. */
  #isLasting: boolean;
  /** What is read is part of a transaction, whose later writes it shows. */
  readonly #isInside: boolean;
  /** It sees writes that may still be lost. */
  #seesTip = false;
  #isDone = false;

  constructor(parts: StepReaderParts) {
    const { context, clock, maxTimeMs } = parts;
    this.#parts = parts;
    const hasLimit = maxTimeMs !== undefined && maxTimeMs > 0;
    this.#deadline = hasLimit ? clock.monotonic() + maxTimeMs : Number.POSITIVE_INFINITY;
    this.#view = new MovingView(context.view(), this.#newer);
    this.#isInside = !context.isAutocommit;
    this.#isLasting = this.#isInside || context.hasSnapshot || parts.inputs !== undefined;
  }

  /** Nothing is left. */
  get isDone(): boolean {
    return this.#isDone;
  }

  /** Hands over what comes next until that is enough, or nothing is left. */
  read(taker: Taker<T>): MaybePromise<void> {
    if (this.#isDone) return undefined;
    const { context } = this.#parts;
    try {
      // Writes of the transaction since the last call must be seen.
      if (this.#isInside || this.#steps === undefined) this.#view.moveTo(context.view());
      if (this.#steps === undefined) this.#seesTip = !this.#isLasting && context.pending;
      const isOver = this.#slice(taker, context.isAtomic);
      if (isOver && this.#isDone) return undefined;
      if (!this.#isLasting && !this.#seesTip) this.#holdState();
      if (isOver && this.#isLasting) return undefined;
    } catch (error) {
      this.close();
      throw error;
    }
    return context.interruptions.during((check) => this.#readOn(taker, check));
  }

  async #readOn(taker: Taker<T>, checkInterrupt: () => void): Promise<void> {
    const { context, shard, isOfWrite = false } = this.#parts;
    try {
      if (this.#seesTip) await this.#beginAgain(taker);
      else await this.#turn();
      while (!this.#isDone && !this.#slice(taker, false)) {
        await this.#turn();
        shard.longWrites.checkTime();
        checkInterrupt();
        context.throwIfEnded();
        if (!isOfWrite && context.isAbandoned) throw clientGone();
      }
    } catch (error) {
      this.close();
      throw error;
    }
  }

  #turn(): Promise<void> {
    const { inputs, clock } = this.#parts;
    if (inputs?.awaited !== undefined) return within(clock, AWAITED_MS_MAX, inputs.awaited);
    return new Promise((resolve) => clock.soon(resolve));
  }

  async #beginAgain(taker: Taker<T>): Promise<void> {
    await this.#parts.context.settled();
    // Closed meanwhile: nobody would release a snapshot.
    if (this.#isDone) return;
    this.#steps?.return?.();
    this.#view.close();
    taker.clear();
    this.#snapshot = this.#parts.shard.snapshot();
    this.#view = new MovingView(this.#snapshot, this.#newer);
    this.#steps = this.#open();
    this.#isLasting = true;
    this.#seesTip = false;
  }

  #holdState(): void {
    this.#snapshot = this.#parts.shard.snapshot();
    this.#view.moveTo(this.#snapshot);
    this.#isLasting = true;
  }

  readonly #newer = (): ReadView | undefined => {
    const { shard, mayMoveOn } = this.#parts;
    if (this.#snapshot === undefined || mayMoveOn?.() !== true) return undefined;
    this.#snapshot.release();
    return (this.#snapshot = shard.snapshot());
  };

  /** Reads for a while; false: it is to go on. */
  #slice(taker: Taker<T>, isEndless: boolean): boolean {
    if (isEndless) return this.#take(taker, true);
    return withPauses(this.#parts.memory, () => this.#take(taker, false));
  }

  #take(taker: Taker<T>, isEndless: boolean): boolean {
    const { clock } = this.#parts;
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
      if (!isEndless && now - began > SLICE_MS) return false;
      if (this.#parts.inputs?.awaited !== undefined) return false;
    }
  }

  #open(): Iterator<unknown> {
    return this.#parts.open(this.#view)[Symbol.iterator]();
  }

  /** Frees what it holds. Nothing can be read any more. */
  close(): void {
    this.#isDone = true;
    this.#steps?.return?.();
    this.#view.close();
    this.#snapshot?.release();
    this.#snapshot = undefined;
    this.#parts.inputs?.close();
  }
}

function clientGone(): CronosError {
  return new CronosError("CLOSED", "Read was aborted: the connection was closed or reset");
}
