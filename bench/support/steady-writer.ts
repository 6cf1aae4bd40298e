/** A client that writes to a cluster continuously, through whichever node accepts writes. */
import { setTimeout as sleep } from "node:timers/promises";
import type { NodeProcess } from "../../test/support/node-process.ts";
import type { ServerCluster } from "../../test/support/server-cluster.ts";

/** The delay before retrying a node that did not accept a write. */
const retryDelayMs = 10;

/** Sends writes sequentially and tracks the longest gap between acknowledgements. */
export class SteadyWriter {
  readonly #ends = new AbortController();
  readonly #running: Promise<unknown>;
  #answeredAt = performance.now();
  #longest = { from: 0, ms: 0 };

  constructor({ nodes }: ServerCluster) {
    this.#running = Promise.all(nodes.map((node) => this.#writeTo(node)));
  }

  /**
   * Returns the start and length of the longest gap between acknowledgements since the last call.
   */
  longestPause(): { readonly from: number; readonly ms: number } {
    const longest = this.#longest;
    this.#longest = { from: 0, ms: 0 };
    return longest;
  }

  async stop(): Promise<void> {
    this.#ends.abort();
    await this.#running;
  }

  async #writeTo(node: NodeProcess): Promise<void> {
    const { signal } = this.#ends;
    for (let count = 1; !signal.aborted; await sleep(retryDelayMs)) {
      const connection = await node.connect().catch(() => undefined);
      if (connection === undefined) continue;
      const stop = (): void => connection.close();
      signal.addEventListener("abort", stop);
      const state = { isOver: false };
      void connection.closed.then(() => (state.isOver = true));
      for (; !state.isOver; count++) {
        connection.ask(`SET writer-${node.name} ${count}`);
        const reply = await connection.match(/\r\n/).catch(() => "");
        if (reply.startsWith("+OK")) this.#answered();
        else if (!state.isOver) await sleep(retryDelayMs);
      }
      signal.removeEventListener("abort", stop);
    }
  }

  #answered(): void {
    const now = performance.now();
    const ms = now - this.#answeredAt;
    if (ms > this.#longest.ms) this.#longest = { from: this.#answeredAt, ms };
    this.#answeredAt = now;
  }
}
