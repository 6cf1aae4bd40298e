/**
 * Makes each execution of a handler a client of its own for the order of calls (call-gate.ts). An
 * application's jobs share one database object, and a payment must not wait for an import that
 * another job or the main program runs. See docs/design/call-order.md.
 */
import { AsyncLocalStorage } from "node:async_hooks";

const current = new AsyncLocalStorage<HandlerLane>();
const noLanes: readonly HandlerLane[] = [];
let lastId = 0;

/** Returns the lane of the handler that has started the running code, if any. */
export function currentLane(): HandlerLane | undefined {
  return current.getStore();
}

export class HandlerLane {
  readonly id = ++lastId;
  #remoteCalls = 0;
  #writes: Set<object> | undefined;
  readonly #jobs: readonly HandlerLane[];
  /** The writes that the end of the job still waits for. */
  #awaited: { readonly writes: Set<object>; readonly end: () => void } | undefined;

  /** A handler of several jobs passes their lanes, because its writes delay the end of each. */
  constructor(jobs = noLanes) {
    this.#jobs = jobs;
  }

  run<T>(handler: () => T): T {
    return current.run(this, handler);
  }

  /** Whether an unanswered call to a server could delay the lane's later calls there. */
  get hasRemoteCalls(): boolean {
    return this.#remoteCalls > 0;
  }

  /** Only the server knows which writes are large, so each one counts. */
  beginRemoteCall(call: object, isWrite: boolean): void {
    this.#remoteCalls++;
    if (isWrite) this.beginWrite(call);
  }

  endRemoteCall(call: object): void {
    this.#remoteCalls--;
    this.endWrite(call);
  }

  /** Notes that a large write is in progress, until endWrite() is called with the same object. */
  beginWrite(write: object): void {
    (this.#writes ??= new Set()).add(write);
    for (const job of this.#jobs) job.beginWrite(write);
  }

  endWrite(write: object): void {
    this.#writes?.delete(write);
    const awaited = this.#awaited;
    if (awaited?.writes.delete(write) === true && awaited.writes.size === 0) awaited.end();
    for (const job of this.#jobs) job.endWrite(write);
  }

  /**
   * Returns a promise if a large write is in progress. Whoever waits for the job uses another lane, as
   * does its retry, and would overtake that write. It ignores later writes, because a handler that
   * has timed out may never stop.
   */
  writesEnded(): Promise<void> | undefined {
    if (this.#writes === undefined || this.#writes.size === 0) return undefined;
    const writes = new Set(this.#writes);
    return new Promise((end) => (this.#awaited = { writes, end }));
  }
}
