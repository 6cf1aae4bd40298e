/**
 * The parts of large messages, in a stream beside the log. A part has the sequence of its message
 * in place of a fence, and is needed for as long as the log has that sequence.
 *
 * The stream is not fenced. A deposed writer can only add parts that no reference names, and those
 * are trimmed with the others.
 */
import { isCronosError, toCronosError } from "../../base/errors.ts";
import type { Clock } from "../../ports/clock.ts";
import { fetchMessage } from "./fetch-message.ts";
import { streamCorruption } from "./message.ts";
import { decodeReference, encodeReference } from "./parts-reference.ts";
import type { PublishOutcome, ShardStream, StreamMessage, StreamState } from "./shard-stream.ts";

/** Small enough that the lease is renewed in between, over the same connection. */
const PART_BYTES_MAX = 1024 * 1024;

/** Most databases never need the stream, so it is created with the first part. */
export interface PartsStream {
  /** Creates it if necessary. Throws UNAVAILABLE, INVALID_ARGUMENT. */
  open(): Promise<ShardStream>;
  exists(): Promise<boolean>;
}

export class StoredParts {
  readonly #source: PartsStream;
  readonly #clock: Clock;
  #stream: ShardStream | undefined;
  #existed: Promise<boolean> | undefined;
  #bytes = 0;
  /** The parts that are stored, so that a repeated attempt continues. */
  readonly #stored = new WeakMap<Uint8Array, number[]>();
  readonly #references = new WeakMap<Uint8Array, Buffer>();
  /** Parts of messages that did not fit, each with the sequence of its message. */
  readonly #abandoned = new Map<number, number>();

  constructor(source: PartsStream, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /** As of the last write or trim. A takeover must not wait for this stream to answer. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Resolves with the reference to send for `sequence`, or why there is none. Never rejects. */
  async store(sequence: number, data: Uint8Array): Promise<Buffer | PublishOutcome> {
    // It may have been sent, so this attempt must not be refused.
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
      const complete = encodeReference(stored);
      this.#references.set(data, complete);
      return complete;
    }
    if (outcome.kind !== "refused") return { kind: "unknown", cause: outcome };
    for (const part of stored.splice(0)) this.#abandoned.set(part, sequence);
    return outcome;
  }

  /** The whole message; null if its parts were trimmed. Throws CORRUPTION, UNAVAILABLE. */
  async join(reference: StreamMessage): Promise<StreamMessage | null> {
    const stream = await this.#open();
    const parts: Buffer[] = [];
    try {
      for (const sequence of decodeReference(reference.data)) {
        const { fence, data } = await fetchMessage(stream, this.#clock, sequence);
        if (fence !== reference.sequence) {
          const problem = `it is a part of message ${fence}, not of ${reference.sequence}`;
          throw streamCorruption(stream.name, sequence, problem);
        }
        parts.push(data);
      }
    } catch (error) {
      if (isCronosError(error, "OUT_OF_RANGE")) return null;
      throw error;
    }
    return { ...reference, data: Buffer.concat(parts) };
  }

  /** Removes the parts of messages before `before`, which the log must have purged. */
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
      // The stream may have been deleted or lost, and must be created again then.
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
