/**
 * Pauses one process's new calls on data that is moving, and lets the move wait for the running
 * calls. A process has one gate for all models.
 *
 * The gate only hides a move from clients. Safety never depends on it, because a shard refuses calls
 * on data that it no longer owns.
 */
interface Hold {
  readonly over: Promise<void>;
  readonly end: () => void;
}

/** A unit is a topic's id, a bucket's key or name, or the id of a pause. All slots are one unit. */
type Kind = "slots" | "topic" | "bucket" | "transactions";
type Unit = string | number | undefined;

export class MoveGate {
  readonly #holds: Readonly<Record<Kind, Map<Unit, Hold>>> = {
    slots: new Map(),
    topic: new Map(),
    bucket: new Map(),
    transactions: new Map(),
  };
  /** The running calls. A call without a unit may use any of its kind. */
  readonly #running = new Map<Promise<unknown>, readonly [Kind, Unit]>();

  /** Returns the promise that a new call must await, or undefined if the unit is not paused. */
  held(kind: Kind, unit?: Unit): Promise<void> | undefined {
    return this.#holds[kind].get(unit)?.over;
  }

  hold(kind: Kind, unit?: Unit): void {
    if (this.#holds[kind].has(unit)) return;
    let end = (): void => {};
    const over = new Promise<void>((resolve) => (end = resolve));
    this.#holds[kind].set(unit, { over, end });
  }

  /** Resumes the calls on the unit, or on all of its kind, in the order of their arrival. */
  release(kind: Kind, unit?: Unit): void {
    const holds = this.#holds[kind];
    for (const each of unit === undefined ? holds.keys() : [unit]) {
      holds.get(each)?.end();
      holds.delete(each);
    }
  }

  releaseWithPrefix(kind: Kind, prefix: string): void {
    for (const unit of this.#holds[kind].keys())
      if (typeof unit === "string" && unit.startsWith(prefix)) this.release(kind, unit);
  }

  track<T>(call: Promise<T>, kind: Kind, unit?: Unit): Promise<T> {
    const end = (): void => void this.#running.delete(call);
    this.#running.set(call, [kind, unit]);
    call.then(end, end);
    return call;
  }

  /** Waits for the calls that are running now, and may use the kind and unit if these are given. */
  async drained(kind?: Kind, unit?: Unit): Promise<void> {
    const calls = [...this.#running].filter(([, [ownKind, own]]) => {
      return ownKind === (kind ?? ownKind) && (own ?? unit) === (unit ?? own);
    });
    await Promise.allSettled(calls.map(([call]) => call));
  }
}
