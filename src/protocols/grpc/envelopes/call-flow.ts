/**
 * Implements flow control for one call in an exchange, on both the client and the server. A sender
 * stops when FLOW_WINDOW_BYTES of its messages are unread. A slowly read call therefore takes
 * bounded memory, and does not hold up the other calls of the exchange.
 */
import { Fifo } from "../../../base/fifo.ts";
import { createEnvelope, envelopeKinds } from "./envelope.ts";
import type { EnvelopeOutbox } from "./outbox.ts";

/**
 * The number of unread bytes at which a sender stops. This value and MESSAGE_OVERHEAD_BYTES are
 * part of the wire protocol.
 */
export const FLOW_WINDOW_BYTES = 1024 * 1024;
export const MESSAGE_OVERHEAD_BYTES = 64;

export interface CallMessageReader {
  onMessage(message: Buffer): void;
  /** Called when the peer has ended its side and all its messages have been read. */
  onEnd(): void;
}

export class CallFlowControl {
  readonly #call: number;
  readonly #outbox: Pick<EnvelopeOutbox, "add">;
  readonly #reader: CallMessageReader;
  /** The number of bytes sent that the peer has not yet reported as read. */
  #unreadBytes = 0;
  #onWritable: (() => void) | undefined;
  readonly #received = new Fifo<Buffer>();
  /** The bytes received but not yet reported as read. `#readBytes` of them have been read. */
  #receivedBytes = 0;
  #readBytes = 0;
  #isWanted = false;
  #isPassing = false;
  #end: "received" | "passed" | undefined;

  constructor(call: number, outbox: Pick<EnvelopeOutbox, "add">, reader: CallMessageReader) {
    this.#call = call;
    this.#outbox = outbox;
    this.#reader = reader;
  }

  /** Whether the reader waits for a message. */
  get isWanted(): boolean {
    return this.#isWanted;
  }

  /**
   * Sends a message, and calls `onWritable`, possibly synchronously, when the window allows
   * another.
   */
  send(message: Buffer, onWritable: (() => void) | undefined): void {
    this.#outbox.add(createEnvelope(this.#call, envelopeKinds.message, { bytes: message }));
    this.#unreadBytes += weightOf(message);
    this.#onWritable = onWritable;
    this.wasRead(0);
  }

  /** Records that the peer has read this many more bytes. */
  wasRead(bytes: number): void {
    this.#unreadBytes -= bytes;
    const onWritable = this.#onWritable;
    if (onWritable === undefined || this.#unreadBytes >= FLOW_WINDOW_BYTES) return;
    this.#onWritable = undefined;
    onWritable();
  }

  /**
   * Queues a message from the peer. Returns false if it exceeds the window, or the peer has already
   * ended its side.
   */
  receive(message: Buffer): boolean {
    if (this.#end !== undefined || this.#receivedBytes >= FLOW_WINDOW_BYTES) return false;
    this.#receivedBytes += weightOf(message);
    this.#received.push(message);
    this.#pass();
    return true;
  }

  receiveEnd(): void {
    this.#end ??= "received";
    this.#pass();
  }

  /** Requests one more message for the reader. */
  want(): void {
    this.#isWanted = true;
    this.#pass();
  }

  /** Passes nothing more to the reader. */
  close(): void {
    this.#end = "passed";
    this.#received.clear();
  }

  /**
   * Delivers queued messages. It loops instead of recursing, as readers call want() from
   * onMessage().
   */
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
    if (this.#readBytes >= FLOW_WINDOW_BYTES / 4 && this.#end === undefined) {
      this.#outbox.add(createEnvelope(this.#call, envelopeKinds.read, { number: this.#readBytes }));
      this.#receivedBytes -= this.#readBytes;
      this.#readBytes = 0;
    }
    this.#reader.onMessage(message);
  }
}

function weightOf(message: Buffer): number {
  return message.length + MESSAGE_OVERHEAD_BYTES;
}
