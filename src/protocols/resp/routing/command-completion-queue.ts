/** Runs each callback once the client's earlier commands have completed and are durable. */
import { Fifo } from "../../../base/fifo.ts";
import type { PendingWrites } from "../../../shard/batch.ts";

/** A sequence of consecutive commands that were forwarded to another shard. */
export interface ForwardedCommandCountdown {
  /** The number of replies that have not arrived. */
  readonly left: number;
}

interface OrderedCallback {
  /** The log record that contains the client's earlier writes on the local shard. */
  readonly record: PendingWrites | undefined;
  readonly run: () => void;
}

export class CommandCompletionQueue {
  readonly #entries = new Fifo<ForwardedCommandCountdown | OrderedCallback>();
  #awaited: PendingWrites | undefined;

  add(entry: ForwardedCommandCountdown | OrderedCallback): void {
    this.#entries.push(entry);
  }

  /**
   * Runs the callbacks that are ready. Call this when replies arrive, and after adding a callback.
   */
  readonly advance = (): void => {
    for (let next = this.#entries.peek(); next !== undefined; next = this.#entries.peek()) {
      if ("left" in next ? next.left > 0 : this.#waitsFor(next.record)) return;
      this.#entries.shift();
      if ("run" in next) next.run();
    }
  };

  #waitsFor(record: PendingWrites | undefined): boolean {
    const pending = record?.state === "pending" ? record : undefined;
    if (pending !== this.#awaited) pending?.settled.then(this.advance, this.advance);
    this.#awaited = pending;
    return pending !== undefined;
  }
}
