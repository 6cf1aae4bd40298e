/** Tracks long-lived calls, such as subscriptions, so that a shutdown can end them. */
import type { ServerDuplexStream, ServerWritableStream, status } from "@grpc/grpc-js";
import type { Clock } from "../../../ports/clock.ts";
import { RealClock } from "../../../ports/real-clock.ts";
import { awaitWithTimeout } from "../../../ports/sleep.ts";

/** A shard that does not respond delays the end of a call by at most this time. */
export const END_DELAY_MS_MAX = 500;

/** A call with a stream of responses. */
export type StreamingCall<Request, Response> =
  | ServerDuplexStream<Request, Response>
  | ServerWritableStream<Request, Response>;

export class LongLivedCallRegistry {
  readonly #ends = new Set<(reason: string) => void>();
  readonly #clock: Clock;
  #draining = false;

  constructor(clock: Clock = new RealClock()) {
    this.#clock = clock;
  }

  get draining(): boolean {
    return this.#draining;
  }

  /** Registers the function that ends a call, and returns a function that unregisters it. */
  add(end: (reason: string) => void): () => void {
    this.#ends.add(end);
    return () => this.#ends.delete(end);
  }

  /** Waits a short time for `work`, which should precede the end of a call at a shutdown. */
  async delayEnd(work: Promise<void>): Promise<void> {
    await awaitWithTimeout(this.#clock, END_DELAY_MS_MAX, work);
  }

  /** Ends all calls and rejects new ones. */
  drain(reason: string): void {
    this.#draining = true;
    for (const end of this.#ends) end(reason);
    this.#ends.clear();
  }
}

/** A status that is not OK. */
export interface CallFailure {
  readonly code: status;
  readonly details: string;
}

/** Ends a streaming call with a status that is not OK. */
export function failCall(call: StreamingCall<unknown, unknown>, failure: CallFailure): void {
  // The call's own "error" listener sends the failure as the call's status.
  if (!call.cancelled && !call.writableEnded) call.emit("error", failure);
}
