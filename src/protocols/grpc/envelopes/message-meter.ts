/**
 * Counts the large messages of a gRPC call or a plain socket in the message allowance, and pauses
 * their source while the allowance is used up.
 */
import { SMALL_MESSAGE_BYTES } from "../../message-allowance.ts";
import type { LargeRequest, MessageAllowance } from "../../message-allowance.ts";
import { TransactionPlaces } from "./transaction-places.ts";

/** Jobs and other requests may be waiting for these rpcs, so their messages never wait. */
export function isUrgentRpc(path: string): boolean {
  return path.endsWith("/Ack") || isTransactRpc(path) || isSubscribeRpc(path);
}

export function isSubscribeRpc(path: string): boolean {
  return path.endsWith("/Subscribe");
}

export function isTransactRpc(path: string): boolean {
  return path.endsWith("/Transact");
}

/** The source of the messages: an HTTP/2 stream or a plain socket. */
export interface MeteredStream {
  readonly isDestroyed: boolean;
  /** See RequestSender. */
  readonly growsWhileWaiting: boolean;
  pause(): void;
  resume(): void;
  /** `isSending` is whether the client is in the middle of a large message. */
  disconnect(isSending: boolean): void;
  onceClosed(run: () => void): void;
}

export class MessageMeter {
  /** While this is false, the stream is paused only if even urgent messages must wait. */
  mayPause = true;
  readonly transactions = new TransactionPlaces();
  readonly #stream: MeteredStream;
  readonly #allowance: MessageAllowance;
  #arriving: LargeRequest | undefined;
  /** The latest complete message, until it is taken, the next one is large, or the call ends. */
  #complete: LargeRequest | undefined;
  #unreadBytes = 0;
  #watchesClose = false;

  constructor(stream: MeteredStream, allowance: MessageAllowance) {
    this.#stream = stream;
    this.#allowance = allowance;
  }

  /** Returns the large message that has just arrived, if any. The caller must release it. */
  take(): LargeRequest | undefined {
    const complete = this.#complete;
    this.#complete = undefined;
    return complete;
  }

  /** Records how many bytes of replies the client has not received yet. */
  setUnread(bytes: number): void {
    if (Math.max(bytes, this.#unreadBytes) <= SMALL_MESSAGE_BYTES) return;
    this.#unreadBytes = this.#stream.isDestroyed ? 0 : bytes;
    this.#watchClose();
    this.#allowance.setUnread(this, this.#unreadBytes);
  }

  disconnect(): void {
    this.#stream.disconnect(this.#arriving !== undefined);
  }

  /** Records how many bytes of an incomplete message have arrived. */
  onPartial(bytes: number): void {
    if (bytes <= SMALL_MESSAGE_BYTES || this.#stream.isDestroyed) return;
    const mustWait = !(this.#arriving ??= this.#begin()).receive(bytes);
    if (mustWait && (this.mayPause || this.#allowance.mustUrgentWait)) this.#stream.pause();
  }

  /** Records that a message has arrived completely. */
  onComplete(): void {
    if (this.#arriving === undefined) return;
    this.#arriving.complete();
    this.#complete = this.#arriving;
    this.#arriving = undefined;
  }

  #begin(): LargeRequest {
    const stream = this.#stream;
    this.take()?.release();
    this.#watchClose();
    const sender = {
      growsWhileWaiting: stream.growsWhileWaiting,
      resume: () => this.#arriving !== undefined && stream.resume(),
      disconnect: () => this.disconnect(),
    };
    return this.#allowance.begin(sender, this.transactions.oldest);
  }

  #watchClose(): void {
    if (this.#watchesClose) return;
    this.#watchesClose = true;
    this.#stream.onceClosed(() => {
      this.take()?.release();
      this.#arriving?.release();
      this.setUnread(0);
    });
  }
}
