/**
 * Keeps the calls of one client in order while one of them runs in time slices. A program may start
 * calls without awaiting them, and expects each to take effect before the next. A client is the
 * object that open() returns, or a gRPC connection.
 *
 *   open ──hold()──▶ held: calls wait ──(the work has ended)──▶ waiting calls start in order ──▶ open
 *
 * Invariant: a call that pauses before it has taken effect calls hold() before it returns. The
 * calls of an open transaction must not wait here, because the held work may be waiting for them.
 */
import { AsyncResource } from "node:async_hooks";
import { Fifo } from "../../base/fifo.ts";
import { schedulerOf, TIME_SLICE_MS } from "../../ports/scheduler.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";

/** This ends a slice of waiting calls under a clock that stands still. */
const SLICE_CALLS_MAX = 1_000;

/** Called when the gate gets a state that later calls need, and when it has none again. */
type GateListener = (gate: CallGate, isIdle: boolean) => void;

export class CallGate {
  readonly #clock: SchedulerClock;
  readonly #onChange: GateListener | undefined;
  readonly #waiting = new Fifo<() => void>();
  #priorityLane: CallGate | undefined;
  /** For a priority lane, the gate that it belongs to. */
  #main: CallGate | undefined;
  #holds = 0;
  #documentWrites = 0;
  /** Whether a waiting call is starting. What it calls in turn is a part of it. */
  #isStarting = false;
  #isBehindStorage = false;

  constructor(clock: SchedulerClock, onChange?: GateListener) {
    this.#clock = clock;
    this.#onChange = onChange;
  }

  /** Whether a call may start now. */
  get isOpen(): boolean {
    return this.#holds === 0 && (this.#waiting.size === 0 || this.#isStarting);
  }

  /** Whether a write has waited for storage since the gate was last open. */
  get isBehindStorage(): boolean {
    return this.#isBehindStorage;
  }

  get hasWaitingCalls(): boolean {
    return this.#waiting.size > 0;
  }

  /** The sequence of a call made now (call-sequence.ts). A remote client sends its own. */
  get sequence(): string | undefined {
    return undefined;
  }

  /**
   * The gate for calls that a transaction function makes outside of its `tx`, once it has reserved
   * rows (row-reservations.ts). They must not wait behind a write that waits for that transaction.
   * They keep their own order, and later calls of this gate do not overtake them.
   */
  get priorityLane(): CallGate {
    this.#priorityLane ??= new CallGate(this.#clock);
    this.#priorityLane.#main = this;
    return this.#priorityLane;
  }

  /** Whether the client has unanswered writes of documents, which its reads must see. */
  get hasDocumentWrites(): boolean {
    return (this.#main ?? this).#documentWrites > 0;
  }

  countDocumentWrite(change: 1 | -1): void {
    if (this.#main !== undefined) return this.#main.countDocumentWrite(change);
    this.#documentWrites += change;
    this.#onChange?.(this, this.#documentWrites + this.#holds + this.#waiting.size === 0);
  }

  /** Calls `start` now or in its turn, in the caller's async context. It must not throw. */
  enter(start: () => void): void {
    if (this.isOpen) start();
    else this.#waiting.push(AsyncResource.bind(start));
  }

  /** Works like enter(), for a call with a result. */
  pass<T>(call: () => Promise<T>): Promise<T> {
    if (this.isOpen) return call();
    return new Promise((resolve) => this.enter(() => resolve((async () => call())())));
  }

  /** Returns the result of a call. A client in this process may get it in a later time slice. */
  paced<T>(result: T): T {
    return result;
  }

  /** Makes later calls wait until `work` has succeeded or failed. */
  hold(work: Promise<unknown>): void {
    this.#hold(work);
    if (this.#main !== undefined) this.#main.#hold(work);
  }

  /** Makes later calls wait for a write that waits for storage, until it has taken effect. */
  holdUntilWritten(room: Promise<void>): void {
    this.#isBehindStorage = true;
    this.hold(room.then(() => new Promise<void>((resolve) => this.#clock.afterPromises(resolve))));
  }

  #hold(work: Promise<unknown>): void {
    if (this.#holds++ === 0) this.#onChange?.(this, false);
    const release = (): void => this.#release();
    work.then(release, release);
  }

  /** Delays a call that has already entered until `ready`, and keeps later calls behind it. */
  after<Ready, T>(ready: Promise<Ready>, call: (ready: Ready) => Promise<T>): Promise<T> {
    // The result is wrapped, because the gate opens when the call has started, not when it ends.
    const started = ready.then((value) => ({ result: call(value) }));
    this.hold(started);
    return started.then(({ result }) => result);
  }

  #release(): void {
    if (--this.#holds > 0) return;
    const end = this.#clock.monotonic() + TIME_SLICE_MS;
    for (let count = 0; this.#holds === 0; count++) {
      if (this.#waiting.size === 0) {
        this.#isBehindStorage = false;
        return this.#onChange?.(this, !this.hasDocumentWrites);
      }
      if (count === SLICE_CALLS_MAX || (count > 0 && this.#clock.monotonic() > end))
        return this.hold(schedulerOf(this.#clock).nextSlice());
      this.#isStarting = true;
      try {
        this.#waiting.shift()?.();
      } finally {
        this.#isStarting = false;
      }
    }
  }
}

/** Returns an iterator whose steps each pass the gate. `open` is also called in turn. */
export function gatedIterator<T>(
  gate: CallGate,
  open: () => AsyncIterator<T, undefined>,
): AsyncIterableIterator<T, undefined> {
  let items = gate.isOpen ? open() : undefined;
  let waiting = 0;
  const next = () => (items ??= open()).next();
  const end = async () => (await items?.return?.()) ?? { done: true as const, value: undefined };
  const inTurn = <Result>(step: () => Promise<Result>): Promise<Result> => {
    waiting++;
    return gate.pass(() => {
      waiting--;
      return step();
    });
  };
  const gated: AsyncIterableIterator<T, undefined> = {
    next: () => gate.paced(gate.isOpen ? next() : inTurn(next)),
    // A step that is still waiting could otherwise open a cursor that nothing closes.
    return: () => (waiting === 0 ? end() : inTurn(end)),
    [Symbol.asyncIterator]: () => gated,
  };
  return gated;
}
