/**
 * Lets writers wait for transactions that delay them all. The writers of a kind share one promise,
 * so they continue in the order of their arrival, however many such transactions follow each other.
 */
import type { WriterKind } from "./shard-storage.ts";

type Delays = Record<"transaction" | "storage", (writer: WriterKind) => Promise<void> | undefined>;

export class DelayedWriters {
  readonly #delays: Delays;
  readonly #waits = new Map<WriterKind, Promise<void>>();

  constructor(delays: Delays) {
    this.#delays = delays;
  }

  wait(writer: WriterKind): Promise<void> | undefined {
    if (this.#delays.transaction(writer) !== undefined && !this.#waits.has(writer))
      this.#waits.set(writer, this.#waitForAll(writer));
    return this.#waits.size === 0 ? undefined : this.#waits.get(writer);
  }

  async #waitForAll(writer: WriterKind): Promise<void> {
    const { transaction, storage } = this.#delays;
    try {
      for (let ended = transaction(writer); ended !== undefined; ended = transaction(writer)) {
        await ended;
        const room = storage(writer);
        if (room !== undefined) await room;
      }
    } finally {
      this.#waits.delete(writer);
    }
  }
}
