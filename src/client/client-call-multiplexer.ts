/**
 * The client's end of an exchange: many calls on one gRPC stream or plain socket.
 *
 *   open ──(idle, or the server or the channel closes)──▶ retired ──(no calls left)──▶ ended
 *
 * An open gRPC stream keeps the process alive, and a node that shuts down waits for it. So such an
 * exchange ends soon after its last call, and the next call opens another one. An idle socket stays
 * open, but no longer keeps the process alive.
 */
import { Metadata, status } from "@grpc/grpc-js";
import type { StatusObject } from "@grpc/grpc-js";
import { toCronosError } from "../base/errors.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import { EnvelopeReader, envelopeKinds } from "../protocols/grpc/envelopes/envelope.ts";
import type { Envelope } from "../protocols/grpc/envelopes/envelope.ts";
import { EnvelopeOutbox } from "../protocols/grpc/envelopes/outbox.ts";
import { MultiplexedCall } from "./multiplexed-call.ts";
import type { GrpcCallStream, OuterCall, SharedCallStream } from "./multiplexed-call.ts";

/** The interval of the idle check. An exchange is idle after one to two intervals without calls. */
export const MULTIPLEXER_IDLE_TIMEOUT_MS = 250;

export interface ClientCallMultiplexerOptions {
  readonly clock: Clock;
  readonly target: string;
  plainCall(path: string): GrpcCallStream;
  /** Called if the server is too old to support envelopes. */
  onUnsupported(): void;
  onAccepted?(headers: Metadata): void;
  onEnded(exchange: ClientCallMultiplexer): void;
}

export class ClientCallMultiplexer implements SharedCallStream {
  readonly outer: OuterCall;
  readonly outbox: EnvelopeOutbox;
  isAccepted = false;
  isIdle = false;
  readonly #options: ClientCallMultiplexerOptions;
  readonly #calls = new Map<number, MultiplexedCall>();
  #lastId = 0;
  #idle: Timer | undefined;
  #state: "open" | "retired" | "ended" = "open";

  constructor(outer: OuterCall, options: ClientCallMultiplexerOptions) {
    this.#options = options;
    this.outer = outer;
    this.outbox = new EnvelopeOutbox({
      write: (message, callback) => outer.sendMessageWithContext({ callback }, message),
      onEmpty: () => this.#endIfDone(),
    });
    outer.start(new Metadata(), {
      onReceiveMetadata: (headers) => this.#accepted(headers),
      onReceiveMessage: (message: Buffer) => this.#received(message),
      onReceiveStatus: (received) => this.#ended(received),
    });
    outer.startRead();
  }

  /** Whether the exchange accepts new calls. */
  get isOpen(): boolean {
    return this.#state === "open";
  }

  get target(): string {
    return this.#options.target;
  }

  /** Creates a call, which the caller must start immediately. */
  createCall(path: string): GrpcCallStream {
    if (this.isIdle) {
      this.isIdle = false;
      this.outer.setIdle?.(false);
    }
    const call = new MultiplexedCall(++this.#lastId, path, this);
    this.#calls.set(this.#lastId, call);
    return call;
  }

  /** Stops accepting calls. Calls in progress continue. */
  retire(): void {
    if (this.#state === "open") this.#state = "retired";
    this.#idle?.cancel();
    this.outer.retire?.();
    this.#endIfDone();
  }

  /** Lets the process exit. The exchange must have no calls in progress. */
  becomeIdle(): void {
    this.isIdle = true;
    if (this.outer.setIdle?.(true) !== true) this.retire();
  }

  /** Ends the exchange and all its calls. */
  cancel(code = status.CANCELLED): void {
    this.#state = "ended";
    this.outer.cancelWithStatus(code, "The connection was closed");
  }

  plainCall(path: string): GrpcCallStream {
    return this.#options.plainCall(path);
  }

  onEnded(call: number): void {
    this.#calls.delete(call);
    if (this.#calls.size > 0) return;
    if (this.#state !== "open") this.#endIfDone();
    else if (this.#idle === undefined) this.#watchIdleness();
  }

  /**
   * Starts the idle timer. New calls do not restart the timer, because restarting it would cost
   * more than a call does.
   */
  #watchIdleness(): void {
    const lastId = this.#lastId;
    this.#idle = this.#options.clock.after(MULTIPLEXER_IDLE_TIMEOUT_MS, () => {
      this.#idle = undefined;
      if (this.#lastId === lastId) this.becomeIdle();
      else if (this.#calls.size === 0) this.#watchIdleness();
    });
  }

  /**
   * Ends the exchange if it accepts no new calls and has none in progress. The stream is cancelled
   * rather than half-closed, so that a frozen server cannot keep this process alive.
   */
  #endIfDone(): void {
    if (this.#state === "retired" && this.#calls.size === 0) this.cancel();
  }

  #accepted(headers: Metadata): void {
    this.#options.onAccepted?.(headers);
    this.isAccepted = true;
    for (const call of this.#calls.values()) call.accepted();
  }

  #received(message: Buffer): void {
    const reader = new EnvelopeReader(message);
    for (let next = this.#next(reader); next !== undefined; next = this.#next(reader)) {
      if (next.kind === envelopeKinds.refused) this.retire();
      this.#calls.get(next.call)?.receive(next);
    }
    this.outer.startRead();
  }

  #next(reader: EnvelopeReader): Envelope | undefined {
    try {
      return reader.next();
    } catch (error) {
      this.outer.cancelWithStatus(status.INTERNAL, toCronosError(error).message);
      return undefined;
    }
  }

  #ended(received: StatusObject): void {
    this.#state = "ended";
    this.#idle?.cancel();
    this.#options.onEnded(this);
    const isUnsupported = received.code === status.UNIMPLEMENTED;
    if (isUnsupported) this.#options.onUnsupported();
    for (const call of this.#calls.values()) {
      if (isUnsupported || received.code === status.OK) call.restart();
      else call.end(received);
    }
  }
}
