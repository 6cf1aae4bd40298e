/**
 * Counts the large messages of a gRPC call in the message allowance, and pauses its HTTP/2 stream
 * while the allowance is used up. The other streams of the connection continue.
 *
 * The library reports only whole messages, so this reads two private fields of its call. A test
 * fails if a new version renames them.
 */
import type { ServerHttp2Stream } from "node:http2";
import { SMALL_MESSAGE_BYTES } from "../../message-allowance.ts";
import type { LargeRequest, MessageAllowance } from "../../message-allowance.ts";
import { TransactionPlaces } from "./transaction-places.ts";

/** Jobs and other requests may be waiting for these rpcs, so their messages never wait. */
export function isUrgentRpc(path: string): boolean {
  return path.endsWith("/Ack") || isTransactRpc(path) || path.endsWith("/Subscribe");
}

export function isTransactRpc(path: string): boolean {
  return path.endsWith("/Transact");
}

interface LibraryCall {
  readonly stream: ServerHttp2Stream;
  readonly decoder: { readonly readMessageSize: number; readonly readMessageRemaining: number };
}

export class MessageMeter {
  /** While this is false, the stream is paused only if even urgent messages must wait. */
  mayPause = true;
  readonly transactions = new TransactionPlaces();
  readonly #call: LibraryCall;
  readonly #allowance: MessageAllowance;
  #arriving: LargeRequest | undefined;
  #arrivedBytes = 0;
  /** The latest complete message, until it is taken, the next one is large, or the call ends. */
  #complete: LargeRequest | undefined;
  #unreadBytes = 0;
  #watchesClose = false;

  constructor(call: object, allowance: MessageAllowance) {
    this.#call = call as LibraryCall;
    this.#allowance = allowance;
    // The library's listener is the first, and it has paused the stream.
    this.#call.stream.on("data", () => this.#count());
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
    this.#unreadBytes = this.#call.stream.destroyed ? 0 : bytes;
    this.#watchClose();
    this.#allowance.setUnread(this, this.#unreadBytes);
  }

  /** A client that is still sending does not notice a reset stream, so it loses its connection. */
  disconnect(): void {
    const { stream } = this.#call;
    if (this.#arriving === undefined) stream.destroy(new Error("Memory is about to run out"));
    else stream.session?.destroy();
  }

  #count(): void {
    const { stream, decoder } = this.#call;
    const { readMessageSize: size, readMessageRemaining: remaining } = decoder;
    const bytes = remaining > 0 ? size - remaining : 0;
    if (this.#arriving !== undefined && bytes < this.#arrivedBytes) {
      this.#arriving.complete();
      this.#complete = this.#arriving;
      this.#arriving = undefined;
    }
    this.#arrivedBytes = bytes;
    if (bytes <= SMALL_MESSAGE_BYTES || stream.destroyed) return;
    const mustWait = !(this.#arriving ??= this.#begin()).receive(bytes);
    if (mustWait && (this.mayPause || this.#allowance.mustUrgentWait)) stream.pause();
  }

  #begin(): LargeRequest {
    const { stream } = this.#call;
    this.take()?.release();
    this.#watchClose();
    const sender = {
      growsWhileWaiting: true,
      resume: () => this.#arriving !== undefined && stream.resume(),
      disconnect: () => this.disconnect(),
    };
    return this.#allowance.begin(sender, this.transactions.oldest);
  }

  #watchClose(): void {
    if (this.#watchesClose) return;
    this.#watchesClose = true;
    this.#call.stream.once("close", () => {
      this.take()?.release();
      this.#arriving?.release();
      this.setUnread(0);
    });
  }
}
