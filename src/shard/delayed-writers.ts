/**
 * Lets writers wait for transactions that delay them all, and for the log, the flush or the disk.
 * The writers of a kind continue in the order of their arrival, however many delays follow each other.
 *
 * After a transaction they continue together, so that the next one cannot starve them. Once storage
 * has been behind, they continue one at a time, and each writes before storage is checked for the
 * next. Together they would refill the log and the memtables without limit.
 */
import { Fifo } from "../base/fifo.ts";
import type { Clock } from "../ports/clock.ts";
import type { WriterKind } from "./shard-storage.ts";

type Delays = Record<"transaction" | "storage", (writer: WriterKind) => Promise<void> | undefined>;

interface WriterQueue {
  readonly waiting: Fifo<() => void>;
  isPaced: boolean;
}

export class DelayedWriters {
  /** The newest wait that storage or an eviction has caused. A client's later calls must not overtake it. */
  lastStorageWait: Promise<void> | undefined;
  readonly #clock: Pick<Clock, "afterPromises">;
  readonly #delays: Delays;
  readonly #queues = new Map<WriterKind, WriterQueue>();
  /** The kind of the writer that is continuing alone, and has not run its operation yet. */
  #continuing: WriterKind | undefined;

  constructor(clock: Pick<Clock, "afterPromises">, delays: Delays) {
    this.#clock = clock;
    this.#delays = delays;
  }

  /** Whether writers are waiting for storage, or for their turn after such a wait. */
  get isPacing(): boolean {
    return [...this.#queues.values()].some(({ isPaced }) => isPaced);
  }

  isWaiting(writer: WriterKind): boolean {
    return this.#queues.has(writer);
  }

  wait(writer: WriterKind): Promise<void> | undefined {
    const ended = this.#delays.transaction(writer);
    // Several layers of one call may ask, and it must keep its place.
    if (writer === this.#continuing && ended === undefined) return undefined;
    const queue = this.#queues.size === 0 ? undefined : this.#queues.get(writer);
    if (queue !== undefined) return this.#enqueue(queue, ended === undefined);
    const delay = ended ?? this.#delays.storage(writer);
    if (delay === undefined) return undefined;
    const added = { waiting: new Fifo<() => void>(), isPaced: ended === undefined };
    this.#queues.set(writer, added);
    void this.#serve(writer, added, delay);
    return this.#enqueue(added, ended === undefined);
  }

  #enqueue(queue: WriterQueue, isForStorage: boolean): Promise<void> {
    const wait = new Promise<void>((resume) => queue.waiting.push(resume));
    if (isForStorage && queue.isPaced) this.lastStorageWait = wait;
    return wait;
  }

  /** Must be called when an operation runs. */
  noteOperation(): void {
    this.#continuing = undefined;
  }

  async #serve(writer: WriterKind, queue: WriterQueue, first: Promise<void>): Promise<void> {
    const { transaction, storage } = this.#delays;
    // A writer waits for storage only once, because a flush may keep failing.
    let hasWaitedForStorage = queue.isPaced;
    for (let delay: Promise<void> | undefined = first; delay || queue.waiting.size > 0;) {
      try {
        if (delay !== undefined) await delay;
      } catch {
        // The writes report the cause.
      }
      // This lets the previous writer write, and callers that resume with the delay queue behind.
      if (queue.isPaced) await new Promise<void>((resolve) => this.#clock.afterPromises(resolve));
      delay = transaction(writer);
      if (delay !== undefined) hasWaitedForStorage = false;
      else if (queue.isPaced && this.#continuing !== undefined) continue;
      else if (!hasWaitedForStorage && (delay = storage(writer)) !== undefined)
        hasWaitedForStorage = queue.isPaced = true;
      else {
        hasWaitedForStorage = false;
        this.#release(writer, queue);
      }
    }
    this.#queues.delete(writer);
  }

  #release(writer: WriterKind, { waiting, isPaced }: WriterQueue): void {
    if (isPaced) {
      this.#continuing = writer;
      this.#clock.afterPromises(() => this.noteOperation());
    }
    for (let left = isPaced ? 1 : waiting.size; left > 0; left--) waiting.shift()?.();
  }
}
