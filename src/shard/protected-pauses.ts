/**
 * Lets an embedded transaction that must not conflict pause. Without pauses, nobody else could write
 * until it commits or its function awaits something else. So exactly that long, a *hold* delays the
 * writes of clients and upkeep, and new transactions. Due work continues.
 *
 *   free ──(a pause, or a call that takes several turns)──▶ held ──(no call is pending)──▶ free
 *
 * Transactions that run in the same turn would interleave anyway, so they share the hold.
 * A hold is advisory: the read set is still checked at commit.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { Fifo } from "../base/fifo.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import { RealClock } from "../ports/real-clock.ts";
import { nextSlice, schedulerOf, TIME_SLICE_MS } from "../ports/scheduler.ts";
import type { InteractiveTransaction } from "./interactive.ts";
import type { RetryPriorityRegistry } from "./retry-priorities.ts";

/**
 * A small read outside of the transaction ends within this many fsyncs and time slices. A longer
 * call would have let others write anyway, and may be waiting for one of them.
 */
const OUTSIDE_CALL_ROUNDS_MAX = 4;
/** How long such a call may delay writers on a slow disk. */
const OUTSIDE_CALL_MS_MAX = 1_000;
/** The limit for a loop of such calls. Pauses cause most of their waits, and so stop at half of this. */
const OUTSIDE_WAITS_MS_MAX = 10_000;
/** One call of the transaction delays writers for this long at most, for example on a stalled disk. */
const CALL_MS_MAX = 30_000;

/** The limits are in real time, because a simulated clock does not advance by itself. */
const realClock = new RealClock();
/** The async context of a transaction's call, whose own writes must not wait. */
const currentCall = new AsyncLocalStorage<{ owner: ProtectedPauses | undefined }>();

export interface ProtectedAttempt {
  readonly transaction: InteractiveTransaction;
  /** Whether the running code belongs to the transaction's function. */
  readonly isCaller: boolean;
}

interface Member {
  calls: number;
  outsideCalls: number;
  /** Whether the function has written outside of the transaction since it last yielded. */
  hasWritten?: boolean;
  resumePriority?: ((pausedMs: number) => void) | undefined;
}

interface Hold {
  readonly begunAt: number;
  readonly ended: Promise<void>;
  readonly end: () => void;
  hasClientWrites: boolean;
  pausedMs: number;
  outsideWaitsMs: number;
}

interface Dependencies {
  readonly clock: Clock;
  readonly priorities: RetryPriorityRegistry;
  /** Whether a writer has already passed the point where a hold would stop it. */
  readonly hasAdmittedWriters: () => boolean;
  /** Returns a promise while a sliced operation delays the writes of clients. */
  readonly slicedDelay: () => Promise<void> | undefined;
  readonly storageRoom: () => Promise<void> | undefined;
  readonly tipDurable: () => Promise<void>;
}

export class ProtectedPauses {
  /** How often a hold has delayed a writer. */
  delayCount = 0;
  readonly #deps: Dependencies;
  readonly #members = new Map<ProtectedAttempt, Member>();
  readonly #waiting = new Fifo<() => void>();
  #isAdmitting = false;
  /** The total duration of the holds that have ended. */
  #heldMs = 0;
  #hold: Hold | undefined;
  /** It is set while the members run, until their promises have settled. */
  #runningSince: number | undefined;
  #pause: Promise<void> | undefined;
  #wait: Timer | undefined;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Returns a promise if the running code must not write now. */
  writersResume(isClientData = false): Promise<void> | undefined {
    const hold = this.#hold;
    if (hold === undefined || currentCall.getStore()?.owner === this) return undefined;
    for (const attempt of this.#members.keys())
      if (attempt.isCaller && this.isHeldBy(attempt)) return undefined;
    hold.hasClientWrites ||= isClientData;
    this.delayCount++;
    return hold.ended;
  }

  get holdEnded(): Promise<void> | undefined {
    return this.#hold?.ended;
  }

  /** A function that awaits the fsync of its own write has always let others write meanwhile. */
  noteWrite(): void {
    if (this.#runningSince === undefined || currentCall.getStore()?.owner === this) return;
    for (const [attempt, member] of this.#members) member.hasWritten ||= attempt.isCaller;
  }

  /**
   * Starts the time limit of a handler, which neither begins nor expires in a hold. Without pauses,
   * no handler would have started then, and no timer would have interrupted the transaction.
   * Holds extend the limit once, to at most twice its length, because a hold may be the retry of the
   * handler's own transaction, which pauses have caused.
   */
  timeLimit(after: Clock["after"], ms: number, expire: () => void): Timer {
    let timer: Timer | undefined;
    let isCancelled = false;
    const start = (delayMs: number, fire: () => void): void => {
      if (!isCancelled) timer = after(delayMs, fire);
    };
    const outsideHold = (run: () => void): void => {
      if (this.#hold === undefined) run();
      else void this.#hold.ended.then(run);
    };
    const elapsed = (): void => {
      if (this.#hold === undefined) expire();
      else outsideHold(() => start(0, expire));
    };
    outsideHold(() => {
      const heldBefore = this.#heldMs;
      start(ms, () => {
        if (this.#hold === undefined && this.#heldMs === heldBefore) expire();
        else outsideHold(() => start(Math.min(ms, Math.ceil(this.#heldMs - heldBefore)), elapsed));
      });
    });
    return {
      cancel: () => {
        isCancelled = true;
        timer?.cancel();
      },
    };
  }

  /** Whether writers are delayed, but no write of keys or documents that a read would have to see. */
  get admitsReads(): boolean {
    return this.#hold?.hasClientWrites === false;
  }

  /** Whether the attempt's function goes ahead of delayed writers now. Its timers do not. */
  isHeldBy(attempt: ProtectedAttempt): boolean {
    const member = this.#hold && this.#members.get(attempt);
    return member !== undefined && (this.#runningSince !== undefined || member.outsideCalls > 0);
  }

  /**
   * Returns a promise if a transaction must wait before it begins. Those that have waited continue
   * one at a time and after the writers, so that the wait does not make them conflict.
   *
   * With `mustNotConflict`, it also waits for a sliced operation that would delay its commit.
   */
  turn(mustNotConflict = false): Promise<void> | undefined {
    const isFree = this.#hold === undefined && this.#waiting.size === 0;
    if (isFree && !(mustNotConflict && this.#deps.slicedDelay() !== undefined)) return undefined;
    const turn = new Promise<void>((resume) => this.#waiting.push(resume));
    if (isFree && !this.#isAdmitting) void this.#admitWaiting();
    return turn;
  }

  /** Runs a call of the transaction. Writers wait if it pauses. */
  call<T>(attempt: ProtectedAttempt, run: () => T | Promise<T>): T | Promise<T> {
    if (this.#hold !== undefined && !this.#members.has(attempt))
      return Promise.resolve(this.turn()).then(() => this.call(attempt, run));
    const member = this.#join(attempt);
    if (member === undefined) return run();
    const context: { owner: ProtectedPauses | undefined } = { owner: this };
    const result = currentCall.run(context, async () => run());
    const end = (): void => void (context.owner = undefined);
    return this.#track(result, { attempt, member, counter: "calls", end });
  }

  /** Keeps a hold while the function awaits a call outside of `tx`, which may wait for due work's fsync. */
  outsideCall<T>(attempt: ProtectedAttempt, result: Promise<T>): Promise<T> {
    const member = this.isHeldBy(attempt) ? this.#members.get(attempt) : undefined;
    return member ? this.#track(result, { attempt, member, counter: "outsideCalls" }) : result;
  }

  /** Returns a promise if the time slice is used up, and a pause is safe. */
  pause(attempt: ProtectedAttempt): Promise<void> | undefined {
    const { clock } = this.#deps;
    const member = this.#join(attempt);
    if (member === undefined || clock.monotonic() - this.#run() < TIME_SLICE_MS) return undefined;
    if (this.#beginHold().outsideWaitsMs >= OUTSIDE_WAITS_MS_MAX / 2) return undefined;
    // Others are waiting, so each slice counts as a request's first, and overtakes long queries.
    this.#pause ??= schedulerOf(clock)
      .join()()
      .then(() => (this.#pause = undefined));
    return this.#track(this.#pause, { attempt, member, counter: "calls" });
  }

  /** Must be called when the transaction has been applied or has failed. */
  leave(attempt: ProtectedAttempt): void {
    const member = this.#members.get(attempt);
    if (member === undefined) return;
    const hold = this.#hold;
    this.#members.delete(attempt);
    attempt.transaction.hasProtectedPauses = false;
    if (hold === undefined) return;
    member.resumePriority?.(hold.pausedMs);
    if (this.#members.size > 0) return void this.#run();
    this.#endWait();
    this.#hold = undefined;
    this.#heldMs += this.#deps.clock.monotonic() - hold.begunAt;
    hold.end();
    if (!this.#isAdmitting) void this.#admitWaiting();
  }

  /** Returns undefined if the attempt cannot be protected now. */
  #join(attempt: ProtectedAttempt): Member | undefined {
    if (this.#hold !== undefined) return this.#members.get(attempt);
    const { priorities, hasAdmittedWriters } = this.#deps;
    const { transaction } = attempt;
    // The commit may have to wait for another priority, which also must not expire in a hold.
    const isUnsafe = priorities.hasBegunBesides(transaction.priority) || hasAdmittedWriters();
    if (isUnsafe || transaction.endedBy !== undefined) return void this.leave(attempt);
    if (!this.#members.has(attempt)) this.#members.set(attempt, { calls: 0, outsideCalls: 0 });
    transaction.hasProtectedPauses = true;
    this.#run();
    return this.#members.get(attempt);
  }

  #track<T>(result: Promise<T>, { attempt, member, counter, end }: TrackedCall): Promise<T> {
    member[counter]++;
    const settled = (): void => {
      member[counter]--;
      end?.();
      if (this.#members.has(attempt)) this.#run();
    };
    result.then(settled, settled);
    return result;
  }

  /** Notes that members are running, and returns since when. */
  #run(): number {
    if (this.#runningSince !== undefined) return this.#runningSince;
    this.#endWait();
    this.#deps.clock.afterPromises(this.#yielded);
    return (this.#runningSince = this.#deps.clock.monotonic());
  }

  readonly #yielded = (): void => {
    this.#runningSince = undefined;
    const mayWaitOutside = (this.#hold?.outsideWaitsMs ?? 0) < OUTSIDE_WAITS_MS_MAX;
    for (const [attempt, member] of this.#members) {
      const mayBeReading = member.outsideCalls > 0 && member.hasWritten !== true;
      member.hasWritten = false;
      if (member.calls === 0 && !(mayBeReading && mayWaitOutside)) this.leave(attempt);
    }
    if (this.#members.size > 0) this.#beginWait(this.#beginHold());
  };

  #beginHold(): Hold {
    if (this.#hold !== undefined) return this.#hold;
    for (const [{ transaction }, member] of this.#members)
      member.resumePriority = this.#deps.priorities.suspend(transaction.priority);
    let end!: () => void;
    const ended = new Promise<void>((resolve) => (end = resolve));
    const alive = realClock.keepAlive();
    void ended.then(() => alive.cancel());
    const begunAt = this.#deps.clock.monotonic();
    return (this.#hold = {
      begunAt,
      ended,
      end,
      hasClientWrites: false,
      pausedMs: 0,
      outsideWaitsMs: 0,
    });
  }

  #beginWait(hold: Hold): void {
    this.#endWait();
    const isOutside = [...this.#members.values()].every(({ calls }) => calls === 0);
    const since = realClock.monotonic();
    const limitMs = isOutside ? OUTSIDE_CALL_MS_MAX : CALL_MS_MAX;
    const timer = realClock.after(limitMs, () => this.#release());
    const cancel = (): void => {
      timer.cancel();
      hold[isOutside ? "outsideWaitsMs" : "pausedMs"] += realClock.monotonic() - since;
    };
    this.#wait = { cancel };
    if (isOutside) void this.#limitOutsideWait(this.#wait);
  }

  async #limitOutsideWait(wait: Timer): Promise<void> {
    const { clock, tipDurable } = this.#deps;
    for (let round = 0; round < OUTSIDE_CALL_ROUNDS_MAX && this.#wait === wait; round++) {
      await tipDurable().catch(() => {});
      await nextSlice(clock);
    }
    if (this.#wait === wait) this.#release();
  }

  #release(): void {
    this.#endWait();
    for (const attempt of this.#members.keys()) this.leave(attempt);
  }

  #endWait(): void {
    this.#wait?.cancel();
    this.#wait = undefined;
  }

  /** Admits the waiting transactions one by one, until one of them begins a hold. */
  async #admitWaiting(): Promise<void> {
    const { clock, storageRoom, slicedDelay } = this.#deps;
    const afterPromises = () => new Promise<void>((resolve) => clock.afterPromises(resolve));
    this.#isAdmitting = true;
    for (let sliceEnd = 0; this.#waiting.size > 0;) {
      if (clock.monotonic() >= sliceEnd) {
        await schedulerOf(clock).join()();
        sliceEnd = clock.monotonic() + TIME_SLICE_MS;
      }
      // After a large commit, they would otherwise all read, wait for the disk, and conflict.
      await storageRoom()?.catch(() => {});
      await afterPromises();
      if (this.#hold !== undefined) break;
      const delay = slicedDelay();
      if (delay === undefined) this.#waiting.shift()?.();
      else await delay;
      await afterPromises();
    }
    this.#isAdmitting = false;
  }
}

interface TrackedCall {
  readonly attempt: ProtectedAttempt;
  readonly member: Member;
  readonly counter: "calls" | "outsideCalls";
  readonly end?: () => void;
}
