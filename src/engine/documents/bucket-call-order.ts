/**
 * Keeps the calls of a sequence (common/call-sequence.ts) on a bucket behind its write that has
 * paused, for example in a long search. Such a write can take minutes, so the client's other calls
 * must not wait for it. See docs/design/call-order.md.
 *
 * Each call needs a context of its own, from SessionCallContext.inSequence().
 */
import { getOrCreate } from "../../base/maps.ts";
import type { SchedulerClock } from "../../ports/scheduler.ts";
import type { Shard } from "../../shard/shard.ts";
import { CallGate } from "../common/call-gate.ts";
import type { SessionCallContext } from "../sessions/call-context.ts";

export class BucketCallOrder {
  readonly #clock: SchedulerClock;
  readonly #shard: Pick<Shard, "retryPriorities">;
  /** The gates that are not idle, by keyOf(). */
  readonly #gates = new Map<string, CallGate>();
  readonly #releases = new WeakMap<SessionCallContext, () => void>();
  readonly #released = new WeakSet<SessionCallContext>();

  constructor(clock: SchedulerClock, shard: Pick<Shard, "retryPriorities">) {
    this.#clock = clock;
    this.#shard = shard;
  }

  /** Returns the gate that a call must pass, or undefined if the call may start now. */
  gateFor(context: SessionCallContext, bucket: string, isWrite: boolean): CallGate | undefined {
    if (this.#gates.size === 0 || context.sequence === undefined) return undefined;
    // An exclusive transaction blocks the paused write, and its function may be awaiting this read.
    if (!isWrite && this.#shard.retryPriorities.exclusive !== undefined) return undefined;
    return this.#gates.get(keyOf(context, bucket));
  }

  /** Returns the result of a write. If that is a promise, later calls wait until it has settled. */
  hold<T>(context: SessionCallContext, bucket: string, result: T): T {
    if (!(result instanceof Promise)) return result;
    if (context.sequence === undefined || this.#released.has(context)) return result;
    const key = keyOf(context, bucket);
    const gate = getOrCreate(this.#gates, key, () => {
      return new CallGate(this.#clock, (_, isIdle) => void (isIdle && this.#gates.delete(key)));
    });
    gate.hold(
      new Promise<void>((resolve) => {
        this.#releases.set(context, resolve);
        result.then(resolve, resolve);
      }),
    );
    return result;
  }

  /**
   * Lets later calls overtake a write that waits for the lock of a MongoDB transaction, because the
   * program may await one of them before it commits.
   */
  release(context: SessionCallContext): void {
    this.#released.add(context);
    this.#releases.get(context)?.();
  }

  /** Returns a promise if calls are waiting. It resolves when they have run. */
  drained(): Promise<unknown> | undefined {
    const ends = [...this.#gates.values()]
      .filter((gate) => gate.hasWaitingCalls)
      .map((gate) => gate.pass(async () => {}));
    return ends.length === 0 ? undefined : Promise.all(ends);
  }
}

/** Starts a write when it is first at the bucket's gate, and the shard has room for it. */
export function writeInTurn<T>(
  gate: CallGate,
  context: SessionCallContext,
  write: () => Promise<T>,
): Promise<T> {
  return gate.pass(() => {
    const room = context.room();
    return room === undefined ? write() : gate.after(room, write);
  });
}

function keyOf({ sequence, namespaceName }: SessionCallContext, bucket: string): string {
  return `${sequence}\0${namespaceName}\0${bucket}`;
}
