/**
 * Starts the relayed calls of a connection in the order in which they were sent. Each has its own
 * HTTP/2 stream, and streams share the connection, so a small request arrives before an earlier
 * large one. Their headers do arrive in order.
 *
 *   queued ──(the earlier calls have started)──▶ reading ──(the request is complete)──▶ started
 *
 * The request is read here, and not by the handler, so that a call waits only for the network and
 * the message allowance. Pauses and gates may delay one call without delaying the next.
 */
import { ServerInterceptingCall } from "@grpc/grpc-js";
import type { InterceptedCall } from "./served-call.ts";

type Listener = Parameters<ServerInterceptingCall["start"]>[0];

/** Marks a call with one request, which its sender has sent whole. Earlier releases ignore it. */
export const orderedRequestHeader = "cronos-ordered";

/** The calls that have not started, by connection. Only the first of each set is being read. */
export type RequestQueues = Map<string, Set<OrderedRequestCall>>;

export class OrderedRequestCall extends ServerInterceptingCall {
  readonly #inner: InterceptedCall;
  readonly #queues: RequestQueues;
  /** Passes the call to its handler. It is set only while the call is queued or being read. */
  #begin: (() => void) | undefined;
  /** The events that were read ahead. The handler gets one for each startRead(). */
  readonly #unread: (() => void)[] = [];

  constructor(inner: InterceptedCall, queues: RequestQueues) {
    super(inner);
    this.#inner = inner;
    this.#queues = queues;
  }

  override start(handler: Listener): void {
    this.#inner.start({
      onReceiveMetadata: (metadata) => {
        if (metadata.get(orderedRequestHeader).length === 0) handler.onReceiveMetadata(metadata);
        else this.#enqueue(() => handler.onReceiveMetadata(metadata));
      },
      onReceiveMessage: (message: unknown) => {
        if (this.#begin === undefined) return handler.onReceiveMessage(message);
        // The handler refuses a second message.
        const count = this.#unread.push(() => handler.onReceiveMessage(message));
        return count === 1 ? this.#inner.startRead() : this.#begin();
      },
      onReceiveHalfClose: () => {
        if (this.#begin === undefined) return handler.onReceiveHalfClose();
        this.#unread.push(() => handler.onReceiveHalfClose());
        return this.#begin();
      },
      onCancel: () => {
        this.#unread.length = 0;
        this.#begin?.();
        handler.onCancel();
      },
    });
  }

  override startRead(): void {
    const deliver = this.#unread.shift();
    if (deliver === undefined) this.#inner.startRead();
    else deliver();
  }

  #enqueue(begin: () => void): void {
    // A call no longer knows its peer once the connection is closed.
    const peer = this.#inner.getPeer();
    const queue = this.#queues.get(peer) ?? new Set();
    this.#queues.set(peer, queue.add(this));
    this.#begin = () => {
      const [first] = queue;
      this.#begin = undefined;
      queue.delete(this);
      if (queue.size === 0) this.#queues.delete(peer);
      begin();
      const [next] = queue;
      if (first === this && next !== undefined) next.#inner.startRead();
    };
    if (queue.size === 1) this.#inner.startRead();
  }
}
