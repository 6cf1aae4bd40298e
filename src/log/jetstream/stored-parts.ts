/**
 * Stores the parts of large messages in a separate stream. A part's fence header holds the log
 * sequence of its message, and the part is kept until the log purges that sequence.
 *
 * The parts stream is not fenced. A deposed writer can only add unreferenced parts, which are
 * trimmed along with the rest.
 */
import { isCronosError, toCronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { fetchMessage } from "./fetch-message.ts";
import { streamCorruptionError } from "./message.ts";
import { decodeSplitMessageRef, encodeSplitMessageRef } from "./split-message-ref.ts";
import type { PublishOutcome, ShardStream, StreamMessage, StreamState } from "./shard-stream.ts";

/**
 * The maximum size of one piece of a split message. It is small so that lease renewals on the same
 * connection are not delayed.
 */
const PART_BYTES_MAX = 1024 * 1024;

/**
 * Opens the stream that stores the pieces of oversized messages. It is opened lazily, because most
 * databases never need it.
 */
export interface MessagePartStreamOpener {
  /** Opens the stream, creating it if needed. Throws UNAVAILABLE or INVALID_ARGUMENT. */
  open(): Promise<ShardStream>;
  exists(): Promise<boolean>;
}

export class MessagePartStore {
  readonly #source: MessagePartStreamOpener;
  readonly #clock: Clock;
  #stream: ShardStream | undefined;
  #existed: Promise<boolean> | undefined;
  #bytes = 0;
  /**
   * For each split message, the stream sequences of the pieces stored so far, so that a retry can
   * resume.
   */
  readonly #stored = new WeakMap<Uint8Array, number[]>();
  readonly #references = new WeakMap<Uint8Array, Buffer>();
  /**
   * The pieces left over from split messages that NATS refused midway. It maps each piece's
   * sequence to its message's sequence in the log.
   */
  readonly #abandoned = new Map<number, number>();

  constructor(source: MessagePartStreamOpener, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /**
   * The total size of the stored pieces of split messages, as of the last write or trim. It is
   * cached so that a new leader's takeover need not wait for another NATS request.
   */
  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Splits `data` into pieces and stores them. Resolves with a reference to them, which is
   * published in the log in place of `data`, or with the failure. Never rejects.
   */
  async store(sequence: number, data: Uint8Array): Promise<Buffer | PublishOutcome> {
    // If an earlier attempt stored all pieces, reuse its reference to them. That reference may
    // already be in the log, so this attempt must not report a refusal, which would mean that the
    // message was definitely not stored.
    const reference = this.#references.get(data);
    if (reference !== undefined) return reference;
    let stream: ShardStream;
    try {
      stream = await this.#open();
    } catch (error) {
      return { kind: "refused", error: toCronosError(error) };
    }
    const stored = this.#stored.get(data) ?? [];
    this.#stored.set(data, stored);
    const outcome = await this.#write(stream, { sequence, data, stored });
    if (outcome.kind === "stored") {
      const complete = encodeSplitMessageRef(stored);
      this.#references.set(data, complete);
      return complete;
    }
    if (outcome.kind !== "refused") return { kind: "unknown", cause: outcome };
    for (const part of stored.splice(0)) this.#abandoned.set(part, sequence);
    return outcome;
  }

  /**
   * Reassembles a message, or returns null if its parts were trimmed. Throws CORRUPTION or
   * UNAVAILABLE.
   */
  async join(reference: StreamMessage): Promise<StreamMessage | null> {
    const stream = await this.#open();
    const parts: Buffer[] = [];
    try {
      for (const sequence of decodeSplitMessageRef(reference.data)) {
        const { fence, data } = await fetchMessage(stream, this.#clock, sequence);
        if (fence !== reference.sequence) {
          const problem = `it is a part of message ${fence}, not of ${reference.sequence}`;
          throw streamCorruptionError(stream.name, sequence, problem);
        }
        parts.push(data);
      }
    } catch (error) {
      if (isCronosError(error, "OUT_OF_RANGE")) return null;
      throw error;
    }
    return { ...reference, data: Buffer.concat(parts) };
  }

  /**
   * Removes the pieces of the split messages whose log sequence is below `before`. The log must
   * already have purged those messages.
   */
  async trim(before: number): Promise<void> {
    if (this.#stream === undefined && !(await (this.#existed ??= this.#source.exists()))) return;
    const stream = await this.#open();
    const { firstSequence, lastSequence } = await this.#state(stream);
    let first = firstSequence;
    for (; first <= lastSequence; first++) {
      const part = await stream.get(first, "any");
      if (part === null) break;
      if (part.fence >= before && this.#abandoned.get(first) !== part.fence) break;
    }
    if (first === firstSequence) return;
    await stream.purgeBefore(first);
    for (const part of this.#abandoned.keys()) if (part < first) this.#abandoned.delete(part);
    await this.#state(stream);
  }

  async #open(): Promise<ShardStream> {
    return (this.#stream ??= await this.#source.open());
  }

  async #state(stream: ShardStream): Promise<StreamState> {
    try {
      const state = await stream.state();
      this.#bytes = state.bytes;
      return state;
    } catch (error) {
      // Forget the stream, so that the next use recreates it if it was deleted or lost.
      this.#stream = undefined;
      this.#existed = undefined;
      throw error;
    }
  }

  async #write(
    stream: ShardStream,
    { sequence, data, stored }: { sequence: number; data: Uint8Array; stored: number[] },
  ): Promise<PublishOutcome> {
    const partBytes = Math.min(stream.dataBytesMax, PART_BYTES_MAX);
    let next: number;
    try {
      next = (await this.#state(stream)).lastSequence + 1;
    } catch (cause) {
      return { kind: "unknown", cause };
    }
    for (let at = stored.length * partBytes; at < data.length; at += partBytes) {
      const part = data.subarray(at, at + partBytes);
      const outcome = await stream.publish(next, sequence, part);
      if (outcome.kind !== "stored") return outcome;
      stored.push(next++);
      this.#bytes += part.length;
    }
    return { kind: "stored" };
  }
}
