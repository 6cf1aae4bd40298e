/** Tracks long-lived calls, such as subscriptions, so that a shutdown can end them. */
import type { ServerDuplexStream, ServerWritableStream, status } from "@grpc/grpc-js";

/** A call with a stream of responses. */
export type StreamingCall<Request, Response> =
  | ServerDuplexStream<Request, Response>
  | ServerWritableStream<Request, Response>;

export class LongLivedCallRegistry {
  readonly #ends = new Set<(reason: string) => void>();
  #draining = false;

  get draining(): boolean {
    return this.#draining;
  }

  /** Registers the function that ends a call, and returns a function that unregisters it. */
  add(end: (reason: string) => void): () => void {
    this.#ends.add(end);
    return () => this.#ends.delete(end);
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
