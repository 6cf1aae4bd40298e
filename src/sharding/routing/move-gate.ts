/**
 * Pauses one process's new calls on data that is moving, and lets the move wait for the running
 * calls. Slots, topics and buckets each have a gate, with their own kind of unit.
 *
 * A gate only hides a move from clients. Safety never depends on it, because a shard refuses calls
 * on data that it no longer owns.
 */
interface Hold {
  readonly over: Promise<void>;
  readonly end: () => void;
}

export class MoveGate<Unit> {
  readonly #holds = new Map<Unit, Hold>();
  /** The running calls. A call without a unit may use any. */
  readonly #running = new Map<Promise<unknown>, Unit | undefined>();

  /** Returns the promise that a new call must await, or undefined if the unit is not paused. */
  held(unit: Unit): Promise<void> | undefined {
    return this.#holds.get(unit)?.over;
  }

  hold(unit: Unit): void {
    if (this.#holds.has(unit)) return;
    let end = (): void => {};
    const over = new Promise<void>((resolve) => (end = resolve));
    this.#holds.set(unit, { over, end });
  }

  /** Resumes the waiting calls, in the order of their arrival. */
  release(unit: Unit): void {
    this.#holds.get(unit)?.end();
    this.#holds.delete(unit);
  }

  releaseAll(): void {
    for (const unit of this.#holds.keys()) this.release(unit);
  }

  track<T>(call: Promise<T>, unit?: Unit): Promise<T> {
    const end = (): void => void this.#running.delete(call);
    this.#running.set(call, unit);
    call.then(end, end);
    return call;
  }

  /** Waits for the calls that are running now, and may use the unit if one is given. */
  async drained(unit?: Unit): Promise<void> {
    const calls = [...this.#running].filter(([, own]) => (own ?? unit) === (unit ?? own));
    await Promise.allSettled(calls.map(([call]) => call));
  }
}
