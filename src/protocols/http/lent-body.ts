/** A large answer whose chunks are valid only until the next one is asked for. */
import type { ServerResponse } from "node:http";

export class LentBody {
  readonly #chunks: AsyncIterable<Uint8Array>;

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#chunks = chunks;
  }

  /**
   * Unlike a pipe it does not read ahead: the system has each chunk before the next is made. What
   * fails, on either side, ends the connection.
   */
  async writeTo(response: ServerResponse): Promise<void> {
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
