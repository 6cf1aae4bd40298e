/**
 * Splits a connection's byte stream into complete messages.
 *
 *   message   i32 total length, i32 request id, i32 id of the request that it answers, i32 opcode;
 *             the rest depends on the opcode. All integers are little-endian.
 */
import { int32At } from "../../../bson/read.ts";
import { ProtocolError } from "./protocol-error.ts";

export const MESSAGE_HEADER_BYTES = 16;
/** The maximum size of a message, which hello advertises. */
export const MESSAGE_BYTES_MAX = 48_000_000;
/** The maximum size of a message from a client that has not logged in. */
export const PRE_AUTH_MESSAGE_BYTES_MAX = 64 * 1024;

export class MessageReader {
  /** The current size limit for messages. */
  bytesMax = MESSAGE_BYTES_MAX;
  #chunks: Buffer[] = [];
  #bytes = 0;

  /** The number of buffered bytes. */
  get waitingBytes(): number {
    return this.#bytes;
  }

  push(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
  }

  /**
   * Returns the next message including its header, or undefined if it is incomplete. Throws
   * ProtocolError for an invalid length.
   */
  next(): Buffer | undefined {
    if (this.#bytes < MESSAGE_HEADER_BYTES) return undefined;
    let [first] = this.#chunks as [Buffer];
    if (first.length < MESSAGE_HEADER_BYTES) first = this.#join();
    const length = int32At(first, 0);
    if (length < MESSAGE_HEADER_BYTES || length > this.bytesMax) {
      const expected = `from ${MESSAGE_HEADER_BYTES} to ${this.bytesMax}`;
      throw new ProtocolError(`Message has the length ${length}: expected ${expected}`);
    }
    if (this.#bytes < length) return undefined;
    const all = first.length < length ? this.#join() : first;
    this.#bytes -= length;
    if (all.length === length) this.#chunks.shift();
    else this.#chunks[0] = all.subarray(length);
    return all.subarray(0, length);
  }

  /** Removes and returns all buffered bytes, so that another reader can take over. */
  takeRest(): Buffer {
    const rest = this.#chunks.length === 0 ? Buffer.alloc(0) : this.#join();
    this.#chunks = [];
    this.#bytes = 0;
    return rest;
  }

  /**
   * Concatenates the buffered chunks. It is called only when contiguous bytes are needed, about
   * once per message.
   */
  #join(): Buffer {
    const [first, ...others] = this.#chunks as [Buffer, ...Buffer[]];
    const all = others.length === 0 ? first : Buffer.concat(this.#chunks);
    this.#chunks = [all];
    return all;
  }
}
