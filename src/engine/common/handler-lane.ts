/**
 * Makes each execution of a handler a client of its own for the order of calls (call-gate.ts). An
 * application's jobs share one database object, and a payment must not wait for an import that
 * another job or the main program runs. See docs/design/call-order.md.
 */
import { AsyncLocalStorage } from "node:async_hooks";

const current = new AsyncLocalStorage<HandlerLane>();
let lastId = 0;

/** Returns the lane of the handler that has started the running code, if any. */
export function currentLane(): HandlerLane | undefined {
  return current.getStore();
}

export class HandlerLane {
  readonly id = ++lastId;
  #remoteCalls = 0;
  #writes: Set<object> | undefined;
  #onIdle: (() => void) | undefined;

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
  }

  endWrite(write: object): void {
    this.#writes?.delete(write);
    if (this.#writes?.size === 0) this.#onIdle?.();
  }

  /**
   * Returns a promise if the handler has not awaited a large write. Whoever waits for the job uses
   * another lane, and would overtake that write.
   */
  writesEnded(): Promise<void> | undefined {
    if (this.#writes === undefined || this.#writes.size === 0) return undefined;
    return new Promise((resolve) => (this.#onIdle = resolve));
  }
}
