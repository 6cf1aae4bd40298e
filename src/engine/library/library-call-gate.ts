/** The gate of an embedded client. It finds the lane of each call from the call's async context. */
import { pacerOf } from "../../ports/call-pacer.ts";
import type { CallPacer } from "../../ports/call-pacer.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import type { Shard } from "../../shard/shard.ts";
import { CallGate } from "../common/call-gate.ts";
import { currentSequence } from "../common/call-sequence.ts";
import { currentLane } from "../common/handler-lane.ts";
import type { HandlerLane } from "../common/handler-lane.ts";
import { currentProtectedAttempt } from "./protected-attempt.ts";
import { isInReservingTransaction } from "./transaction-limiter.ts";

let lastClient = 0;

/** Clients and lanes never share a sequence, because a write may be waiting for a reservation. */
export function sequenceOfClient(client: number | string): string {
  return `${client}${usesPriorityLane() ? "!" : ":"}${currentSequence()}`;
}

/** The calls of a transaction's function must not wait behind a write that waits for it. */
function usesPriorityLane(): boolean {
  return isInReservingTransaction() || currentProtectedAttempt()?.delaysWriters === true;
}

export class LibraryCallGate extends CallGate {
  readonly #client = ++lastClient;
  readonly #clock: SchedulerClock;
  /** The gates that are not idle: those of handlers, and that of all other code. */
  readonly #busy = new Map<HandlerLane | undefined, CallGate>();
  readonly #pacer: CallPacer;
  readonly #shard: Shard;
  /** The last hold of a paused transaction that has delayed a call. */
  #delayedBy: Promise<void> | undefined;

  constructor(clock: SchedulerClock, shard: Shard) {
    super(clock);
    this.#clock = clock;
    this.#pacer = pacerOf(clock);
    this.#shard = shard;
  }

  /** Makes a call, and notes whether a paused transaction delays it. */
  notingDelay<T>(call: () => T): T {
    const { pauses } = this.#shard;
    const { holdEnded: hold, delayCount } = pauses;
    const result = call();
    if (pauses.delayCount !== delayCount) this.#delayedBy = hold;
    return result;
  }

  /**
   * Returns a promise if a call would overtake one that notingDelay() has noted. Closing the gate
   * instead would start the transactions behind it together, and they would conflict.
   */
  delayedCalls(): Promise<void> | undefined {
    const hold = this.#shard.pauses.holdEnded;
    const isBehind = hold !== undefined && hold === this.#delayedBy;
    return isBehind ? this.#shard.backpressure() : undefined;
  }

  /** Starts a call that has passed the gate. If it waits for storage, later calls wait for it. */
  start<T>(call: () => T): T {
    const before = this.#shard.lastStorageWait;
    const result = call();
    const room = this.#shard.lastStorageWait;
    if (room !== undefined && room !== before) this.holdUntilWritten(room);
    return result;
  }

  /** Whether a call made now waits behind writes that storage has delayed. */
  override get isBehindStorage(): boolean {
    return this.#ownGate?.isBehindStorage === true;
  }

  override holdUntilWritten(room: Promise<void>): void {
    this.#laneGate().holdUntilWritten(room);
  }

  override pass<T>(call: () => Promise<T>): Promise<T> {
    return super.pass(() => this.start(call));
  }

  override paced<T>(result: T): T {
    if (!(result instanceof Promise)) return result;
    return (currentProtectedAttempt()?.pacedOutsideCall(result) ?? this.#pacer.paced(result)) as T;
  }

  override get isOpen(): boolean {
    const gate = this.#ownGate;
    return gate === undefined || gate.isOpen || (usesPriorityLane() && gate.priorityLane.isOpen);
  }

  override get sequence(): string {
    return sequenceOfClient(this.#client);
  }

  override enter(start: () => void): void {
    const gate = this.#ownGate;
    if (gate === undefined) start();
    else if (gate.isOpen || !usesPriorityLane()) gate.enter(start);
    else gate.priorityLane.enter(start);
  }

  override hold(work: Promise<unknown>): void {
    this.#laneGate().hold(work);
  }

  #laneGate(): CallGate {
    const gate = this.#ownGate ?? this.#createGate(currentLane());
    return usesPriorityLane() ? gate.priorityLane : gate;
  }

  /** Works like pass(), but also waits for the earlier calls of all other lanes. */
  passLast<T>(call: () => Promise<T>): Promise<T> {
    return this.pass(() => {
      const others = [...this.#busy.values()].filter((gate) => !gate.isOpen);
      if (others.length === 0 || usesPriorityLane()) return call();
      return this.after(Promise.all(others.map((gate) => gate.pass(async () => {}))), call);
    });
  }

  get #ownGate(): CallGate | undefined {
    return this.#busy.size === 0 ? undefined : this.#busy.get(currentLane());
  }

  #createGate(lane: HandlerLane | undefined): CallGate {
    return new CallGate(this.#clock, (gate, isIdle) => {
      if (isIdle) {
        this.#busy.delete(lane);
        lane?.endWrite(gate);
      } else {
        this.#busy.set(lane, gate);
        lane?.beginWrite(gate);
      }
    });
  }
}
