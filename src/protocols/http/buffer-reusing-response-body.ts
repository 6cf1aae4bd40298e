/**
 * Sends a large response from a source that reuses its buffer, so that each chunk is valid only
 * until the next chunk is requested.
 */
import type { ServerResponse } from "node:http";
import { Socket } from "node:net";

/**
 * The timeout for a client that stops reading, needed because the source may hold files and disk
 * space.
 */
const STALL_TIMEOUT_MS = 300_000;

export class BufferReusingResponseBody {
  readonly #chunks: AsyncIterable<Uint8Array>;

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks;
  }

  /**
   * Writes the chunks to the response. Unlike pipe(), it requests the next chunk only after the
   * kernel has accepted the previous one. An error on either side closes the connection.
   */
  async writeTo(response: ServerResponse, timeoutMs = STALL_TIMEOUT_MS): Promise<void> {
    // Requests from Fastify's inject(), used in tests, have no real socket to set a timeout on.
    if (response.socket instanceof Socket) {
      response.setTimeout(timeoutMs, () => response.destroy());
    }
    // A closed connection never calls the write callback, so the close event has to end the wait.
    let onWritten = (): void => {};
    response.once("close", () => onWritten());
    try {
      for await (const chunk of this.#chunks) {
        if (response.destroyed) return;
        await new Promise<void>((resolve) => {
          onWritten = resolve;
          response.write(chunk, () => resolve());
        });
      }
      response.end();
    } catch {
      response.destroy();
    }
  }
}
