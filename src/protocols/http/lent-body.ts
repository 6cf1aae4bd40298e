/** A large answer whose chunks are valid only until the next one is asked for. */
import type { ServerResponse } from "node:http";
import { Socket } from "node:net";

/** Its source may hold files and disk space, so it does not wait for a client for ever. */
const PATIENCE_MS = 300_000;

export class LentBody {
  readonly #chunks: AsyncIterable<Uint8Array>;

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks;
  }

  /**
   * Unlike a pipe it does not read ahead: the system has each chunk before the next is made. What
   * fails, on either side, ends the connection.
   */
  async writeTo(response: ServerResponse, patienceMs = PATIENCE_MS): Promise<void> {
    // A test with inject() has no connection.
    if (response.socket instanceof Socket) {
      response.setTimeout(patienceMs, () => response.destroy());
    }
    // A connection that is closed calls back no more.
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
