/**
 * A cursor for a loop that reads batch after batch within this process. A cursor gives others a
 * turn only within a batch that takes long, and awaiting a batch that is there gives them none:
 * such a loop would keep the process for as long as there are documents.
 */
import type { Clock } from "../../ports/clock.ts";
import type { DocumentCursor, MaybePromise } from "./documents-api.ts";
import { SLICE_MS } from "./step-reader.ts";

export class TurnCursor implements DocumentCursor {
  readonly #cursor: DocumentCursor;
  readonly #clock: Pick<Clock, "monotonic" | "soon">;
  /** Of the slice, which includes what the loop does with the documents. */
  #began: number | undefined;

  constructor(cursor: DocumentCursor, clock: Pick<Clock, "monotonic" | "soon">) {
    this.#cursor = cursor;
    this.#clock = clock;
  }

  get isExhausted(): boolean {
    return this.#cursor.isExhausted;
  }

  next(count: number, bytesMax: number): MaybePromise<readonly Buffer[]> {
    const now = this.#clock.monotonic();
    this.#began ??= now;
    if (now - this.#began <= SLICE_MS) return this.#cursor.next(count, bytesMax);
    return new Promise<void>((resolve) => this.#clock.soon(resolve)).then(() => {
      this.#began = this.#clock.monotonic();
      return this.#cursor.next(count, bytesMax);
    });
  }

  close(): void {
    this.#cursor.close();
  }
}
