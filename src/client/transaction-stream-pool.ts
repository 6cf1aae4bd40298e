/**
 * Passes the stream of a committed transaction on to the next one, because opening a stream costs
 * both sides more than a request does. TransactionLimiter bounds the number of streams.
 */
import type { Timer } from "../ports/clock.ts";
import { RealClock } from "../ports/real-clock.ts";
import { activeTraceFields } from "../ports/trace-context.ts";
import type { RpcClient } from "./rpc-client.ts";
import { TransactionStream } from "./transaction-stream.ts";

/** An open stream keeps the process alive, and the server lists it as a client. */
const IDLE_MS_MAX = 50;
/** A stream stays on its connection, which the client or the server may want to leave. */
const AGE_MS_MAX = 1_000;
/** The server keeps memory and a place in its queue for a stream that has had large requests. */
const REQUEST_BYTES_MAX = 16 * 1024;

/** A simulated clock would leave idle streams open. */
const clock = new RealClock();

interface Pooled {
  readonly stream: TransactionStream;
  readonly usableUntil: number;
}

/** Supplies the stream for all attempts of one transaction. */
export interface StreamLease {
  /** Returns the same stream as long as it works, because its retries get priority. */
  current(): TransactionStream;
  release(hasCommitted: boolean): void;
}

export class TransactionStreamPool {
  readonly #calls: RpcClient;
  readonly #idle: Pooled[] = [];
  #timer: Timer | undefined;
  #isClosed = false;

  constructor(calls: RpcClient) {
    this.#calls = calls;
  }

  /** Whether a request is likely to reach a server at once. */
  get isConnected(): boolean {
    return !this.#isClosed && this.#calls.isConnected;
  }

  lease(): StreamLease {
    let own: Pooled | undefined;
    return {
      current: () => {
        if (own === undefined) own = this.#take();
        else if (own.stream.isLost) own = this.#open();
        return own.stream;
      },
      release: (hasCommitted) => {
        if (own !== undefined && hasCommitted && this.#isUsable(own)) this.#keep(own);
        else own?.stream.close();
      },
    };
  }

  close(): void {
    this.#isClosed = true;
    this.#closeIdle();
  }

  #take(): Pooled {
    if (activeTraceFields() !== undefined) return this.#open();
    // A new transaction must not overtake calls that are waiting to be merged.
    this.#calls.releaseHeld();
    for (let next = this.#idle.pop(); next !== undefined; next = this.#idle.pop()) {
      if (this.#isUsable(next)) return next;
      next.stream.close();
    }
    return this.#open();
  }

  #open(): Pooled {
    // A stream belongs to the trace in which it was opened.
    const usableUntil = activeTraceFields() === undefined ? clock.monotonic() + AGE_MS_MAX : 0;
    return { stream: new TransactionStream(this.#calls), usableUntil };
  }

  #isUsable({ stream, usableUntil }: Pooled): boolean {
    if (this.#isClosed || stream.isLost || stream.requestBytesMax > REQUEST_BYTES_MAX) return false;
    return clock.monotonic() < usableUntil;
  }

  #keep(pooled: Pooled): void {
    this.#idle.push(pooled);
    this.#timer ??= clock.after(IDLE_MS_MAX, () => this.#closeIdle());
  }

  #closeIdle(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const { stream } of this.#idle.splice(0)) stream.close();
  }
}
