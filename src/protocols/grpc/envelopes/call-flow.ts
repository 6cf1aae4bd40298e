/**
 * The flow control of one call in an exchange, the same at both ends. A sender stops when the
 * receiver has not read WINDOW_BYTES of its messages. So a call that is read slowly takes bounded
 * memory, and does not hold up the other calls of the exchange.
 */
import { Fifo } from "../../../base/fifo.ts";
import { envelope, kinds } from "./envelope.ts";
import type { Outbox } from "./outbox.ts";

/** Both are part of the protocol. */
export const WINDOW_BYTES = 1024 * 1024;
export const MESSAGE_OVERHEAD_BYTES = 64;

export interface FlowReader {
  onMessage(message: Buffer): void;
  /** The other end has ended, and all its messages were read. */
  onEnd(): void;
}

export class CallFlow {
  readonly #call: number;
  readonly #outbox: Pick<Outbox, "add">;
  readonly #reader: FlowReader;
  /** What was sent and is not known to be read. */
  #unreadBytes = 0;
  #onRoom: (() => void) | undefined;
  readonly #received = new Fifo<Buffer>();
  /** What was received and is not reported as read, and the part of it that was read. */
  #receivedBytes = 0;
  #readBytes = 0;
  #isWanted = false;
  #isPassing = false;
  #end: "received" | "passed" | undefined;

  constructor(call: number, outbox: Pick<Outbox, "add">, reader: FlowReader) {
    this.#call = call;
    this.#outbox = outbox;
    this.#reader = reader;
  }

  /** Whether the reader waits for a message. */
  get isWanted(): boolean {
    return this.#isWanted;
  }

  /** Calls `onRoom`, perhaps at once, when the next message may be sent. */
  send(message: Buffer, onRoom: (() => void) | undefined): void {
    this.#outbox.add(envelope(this.#call, kinds.message, { bytes: message }));
    this.#unreadBytes += weightOf(message);
    this.#onRoom = onRoom;
    this.wasRead(0);
  }

  /** The other end has read this much more. */
  wasRead(bytes: number): void {
    this.#unreadBytes -= bytes;
    const onRoom = this.#onRoom;
    if (onRoom === undefined || this.#unreadBytes >= WINDOW_BYTES) return;
    this.#onRoom = undefined;
    onRoom();
  }

  /** False: the other end was not allowed to send it. */
  receive(message: Buffer): boolean {
    if (this.#end !== undefined || this.#receivedBytes >= WINDOW_BYTES) return false;
    this.#receivedBytes += weightOf(message);
    this.#received.push(message);
    this.#pass();
    return true;
  }

  receiveEnd(): void {
    this.#end ??= "received";
    this.#pass();
  }

  /** The reader wants one more message. */
  want(): void {
    this.#isWanted = true;
    this.#pass();
  }

  /** Passes nothing more to the reader. */
  close(): void {
    this.#end = "passed";
    this.#received.clear();
  }

  /** A loop, because readers call want() while they are given a message. */
  #pass(): void {
    if (this.#isPassing) return;
    this.#isPassing = true;
    try {
      while (this.#isWanted && this.#received.size > 0) this.#passOne();
    } finally {
      this.#isPassing = false;
    }
    if (this.#end !== "received" || this.#received.size > 0) return;
    this.#end = "passed";
    this.#reader.onEnd();
  }

  #passOne(): void {
    const message = this.#received.shift() as Buffer;
    this.#isWanted = false;
    this.#readBytes += weightOf(message);
    if (this.#readBytes >= WINDOW_BYTES / 4 && this.#end === undefined) {
      this.#outbox.add(envelope(this.#call, kinds.read, { number: this.#readBytes }));
      this.#receivedBytes -= this.#readBytes;
      this.#readBytes = 0;
    }
    this.#reader.onMessage(message);
  }
}

function weightOf(message: Buffer): number {
  return message.length + MESSAGE_OVERHEAD_BYTES;
}
