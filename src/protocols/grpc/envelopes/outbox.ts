/**
 * Batches the outgoing envelopes of an exchange. They are sent together when the microtasks of this
 * tick have run, or when the previous message has been written. No timer is used, so a lone call is
 * not delayed.
 */
import { Fifo } from "../../../base/fifo.ts";
import { runAfterMicrotasks } from "../../../ports/machine-time.ts";
import { encodeEnvelopes, envelopeSize } from "./envelope.ts";
import type { Envelope } from "./envelope.ts";

/** The maximum message size. Only a message with a single envelope may exceed it. */
const MESSAGE_BYTES_MAX = 256 * 1024;

export interface EnvelopeOutboxOptions {
  /** Sends a message, and calls `sent` when the next one may follow. */
  write(message: Buffer, sent: () => void): void;
  /** Called when all queued envelopes have been sent. */
  onEmpty(): void;
  /** Called with the size of the queued envelopes and of the message that is being sent. */
  onUnsent?(bytes: number): void;
}

export class EnvelopeOutbox {
  readonly #options: EnvelopeOutboxOptions;
  readonly #waiting = new Fifo<Envelope>();
  #bytes = 0;
  #sendingBytes = 0;
  #isBusy = false;

  constructor(options: EnvelopeOutboxOptions) {
    this.#options = options;
  }

  /** The total encoded size of the queued envelopes. */
  get bytes(): number {
    return this.#bytes;
  }

  get isEmpty(): boolean {
    return !this.#isBusy;
  }

  add(envelope: Envelope): void {
    this.#waiting.push(envelope);
    this.#bytes += envelopeSize(envelope);
    this.#options.onUnsent?.(this.#bytes + this.#sendingBytes);
    if (this.#isBusy) return;
    this.#isBusy = true;
    runAfterMicrotasks(this.#send);
  }

  readonly #send = (): void => {
    const envelopes: Envelope[] = [];
    let size = 0;
    for (let next = this.#waiting.peek(); next !== undefined; next = this.#waiting.peek()) {
      if (size > 0 && size + envelopeSize(next) > MESSAGE_BYTES_MAX) break;
      size += envelopeSize(next);
      envelopes.push(next);
      this.#waiting.shift();
    }
    this.#options.onUnsent?.(this.#bytes);
    this.#bytes -= size;
    this.#sendingBytes = size;
    this.#isBusy = size > 0;
    if (this.#isBusy) this.#options.write(encodeEnvelopes(envelopes), this.#send);
    else this.#options.onEmpty();
  };
}
