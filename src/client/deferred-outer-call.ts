/**
 * Stands in for the carrier of an exchange until it is known whether that is a plain socket or a
 * gRPC call. Nothing is sent before, so falling back can neither lose nor repeat a call.
 */
import { Metadata } from "@grpc/grpc-js";
import type { status } from "@grpc/grpc-js";
import { runAfterMicrotasks } from "../ports/machine-time.ts";
import type { CallListener, OuterCall, SendContext } from "./multiplexed-call.ts";

export class DeferredOuterCall implements OuterCall {
  readonly #target: string;
  #listener: CallListener | undefined;
  /** The outbox waits for each message to be sent, so there is at most one. */
  #unsent: { readonly context: SendContext; readonly message: Buffer } | undefined;
  #chosen: OuterCall | undefined;
  #isCancelled = false;
  #isRetired = false;

  /** `target` is reported as the peer, which marks the calls as unsent. */
  constructor(target: string) {
    this.#target = target;
  }

  /** Continues on the carrier that `open` returns, unless the exchange has been cancelled. */
  continueOn(open: () => OuterCall): void {
    if (this.#isCancelled || this.#listener === undefined) return;
    const chosen = (this.#chosen = open());
    const unsent = this.#unsent;
    this.#unsent = undefined;
    chosen.start(new Metadata(), this.#listener);
    chosen.startRead();
    if (unsent !== undefined) chosen.sendMessageWithContext(unsent.context, unsent.message);
    if (this.#isRetired) chosen.retire?.();
  }

  start(_metadata: Metadata, listener: CallListener): void {
    this.#listener = listener;
  }

  startRead(): void {
    this.#chosen?.startRead();
  }

  sendMessageWithContext(context: SendContext, message: Buffer): void {
    if (this.#chosen === undefined) this.#unsent = { context, message };
    else this.#chosen.sendMessageWithContext(context, message);
  }

  cancelWithStatus(code: status, details: string): void {
    if (this.#chosen !== undefined) return this.#chosen.cancelWithStatus(code, details);
    if (this.#isCancelled) return undefined;
    this.#isCancelled = true;
    const ended = { code, details, metadata: new Metadata() };
    return runAfterMicrotasks(() => this.#listener?.onReceiveStatus(ended));
  }

  getPeer(): string {
    return this.#chosen?.getPeer() ?? this.#target;
  }

  setIdle(isIdle: boolean): boolean {
    return this.#chosen?.setIdle?.(isIdle) ?? false;
  }

  retire(): void {
    this.#isRetired = true;
    this.#chosen?.retire?.();
  }
}
