/** The gate of an embedded client. It finds the lane of each call from the call's async context. */
import { pacerOf } from "../../ports/call-pacer.ts";
import type { CallPacer } from "../../ports/call-pacer.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import type { Shard } from "../../shard/shard.ts";
import { CallGate } from "../common/call-gate.ts";
import { currentSequence } from "../common/call-sequence.ts";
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
  readonly #pacer: CallPacer;
  readonly #shard: Shard;
  /** The last hold of a paused transaction that has delayed a call. */
  #delayedBy: Promise<void> | undefined;

  constructor(clock: SchedulerClock, shard: Shard) {
    super(clock);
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

  override paced<T>(result: T): T {
    if (!(result instanceof Promise)) return result;
    return (currentProtectedAttempt()?.pacedOutsideCall(result) ?? this.#pacer.paced(result)) as T;
  }

  override get isOpen(): boolean {
    return super.isOpen || (usesPriorityLane() && this.priorityLane.isOpen);
  }

  override get sequence(): string {
    return sequenceOfClient(this.#client);
  }

  override enter(start: () => void): void {
    if (super.isOpen || !usesPriorityLane()) super.enter(start);
    else this.priorityLane.enter(start);
  }

  override hold(work: Promise<unknown>): void {
    if (usesPriorityLane()) this.priorityLane.hold(work);
    else super.hold(work);
  }
}
