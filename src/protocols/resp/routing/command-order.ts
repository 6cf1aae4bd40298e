/** Runs callbacks when the commands that a client sent before them are answered and durable. */
import { Fifo } from "../../../base/fifo.ts";
import type { Pending } from "../../../shard/batch.ts";

/** Consecutive commands for another shard. */
export interface Forwarded {
  /** The number of replies that have not arrived. */
  readonly left: number;
}

interface Follower {
  /** The record with the client's earlier writes on the shard of this process. */
  readonly record: Pending | undefined;
  readonly run: () => void;
}

export class CommandOrder {
  readonly #entries = new Fifo<Forwarded | Follower>();
  #awaited: Pending | undefined;

  add(entry: Forwarded | Follower): void {
    this.#entries.push(entry);
  }

  /** To be called when replies have arrived, and after a callback was added. */
  readonly advance = (): void => {
    for (let next = this.#entries.peek(); next !== undefined; next = this.#entries.peek()) {
      if ("left" in next ? next.left > 0 : this.#waitsFor(next.record)) return;
      this.#entries.shift();
      if ("run" in next) next.run();
    }
  };

  #waitsFor(record: Pending | undefined): boolean {
    const pending = record?.state === "pending" ? record : undefined;
    if (pending !== this.#awaited) pending?.settled.then(this.advance, this.advance);
    this.#awaited = pending;
    return pending !== undefined;
  }
}
