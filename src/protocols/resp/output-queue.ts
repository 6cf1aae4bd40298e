/**
 * Keeps the output of a socket in order. An entry may have to wait for a write to become durable,
 * or for a reply from another process. All later entries then wait too.
 *
 *   add, addWhen ─▶ entries ─ this and earlier ones ready ─▶ outgoing ─ end of the tick ─▶ socket
 *
 * All connections of a listener write together at the end of the event loop tick
 * (`OutputFlushScheduler`). This makes one write per socket and tick, and it avoids waking a
 * sleeping client repeatedly, which costs several times as much as writing to a running client.
 */
import type { ClientSocket } from "../open-port.ts";
import type { ReplyPlaceholder } from "./command.ts";

/** Buffers whose average size is below this are copied into one, which is cheaper to write. */
const JOINED_BYTES_MAX = 16 * 1024;

class OutputQueueEntry implements ReplyPlaceholder {
  /** The reply bytes that have arrived but have not been sent. */
  pieces: Buffer[] = [];
  /** The number of replies that are still missing. */
  left = 0;
  readonly #filled: (bytes: Buffer) => void;

  constructor(filled: (bytes: Buffer) => void) {
    this.#filled = filled;
  }

  get isHeld(): boolean {
    return this.pieces.length > 0;
  }

  fill(bytes: Buffer, count: number): void {
    // Avoid push() on an empty array, for which V8 allocates 17 slots.
    if (this.pieces.length === 0) this.pieces = [bytes];
    else this.pieces.push(bytes);
    this.left -= count;
    this.#filled(bytes);
  }
}

export interface OutputQueueCallbacks {
  /** Called when data was written to the socket, or the client has read some. */
  readonly onRoom: () => void;
  /** Called when everything is written to the socket. */
  readonly onEmpty: () => void;
  /** Writes to the socket are added to these counters. */
  readonly counts?: { outputBytes: number; writes: number };
}

/** Collects the queues that have output, and writes them all at the end of the event loop tick. */
export class OutputFlushScheduler {
  readonly #soon: (run: () => void) => void;
  #queues: OutputQueue[] = [];

  /** `soon` schedules a function for the end of the current tick. */
  constructor(soon: (run: () => void) => void) {
    this.#soon = soon;
  }

  add(queue: OutputQueue): void {
    if (this.#queues.push(queue) === 1) this.#soon(() => this.#write());
  }

  #write(): void {
    const queues = this.#queues;
    this.#queues = [];
    for (const queue of queues) queue.write();
  }
}

export class OutputQueue {
  readonly #socket: ClientSocket;
  readonly #listener: OutputQueueCallbacks;
  readonly #scheduler: OutputFlushScheduler;
  readonly #entries: OutputQueueEntry[] = [];
  /** The buffers to write at the end of the tick. */
  readonly #outgoing: Buffer[] = [];
  /** The total size of the waiting entries and the outgoing buffers. */
  #waitingBytes = 0;
  #sentCallbacks: ((isSent: boolean) => void)[] = [];

  constructor(
    socket: ClientSocket,
    scheduler: OutputFlushScheduler,
    listener: OutputQueueCallbacks,
  ) {
    this.#socket = socket;
    this.#scheduler = scheduler;
    this.#listener = listener;
    socket.on("drain", listener.onRoom);
  }

  /** The number of unsent bytes, in this queue and in the socket's buffer. */
  get bytes(): number {
    return this.#waitingBytes + this.#socket.writableLength;
  }

  get empty(): boolean {
    return this.#entries.length === 0 && this.#outgoing.length === 0;
  }

  /** The number of bytes that were written to the socket but are still buffered. */
  get socketBytes(): number {
    return this.#socket.writableLength;
  }

  /** Appends `bytes` to the output. */
  add(bytes: Buffer): void {
    if (this.#entries.length > 0) return this.reserveReply(undefined).fill(bytes, 1);
    this.#waitingBytes += bytes.length;
    return this.#send(bytes);
  }

  /**
   * Sends `bytes` once `settled` resolves. If it rejects, sends `instead(error)` in their place.
   */
  addWhen(settled: Promise<void>, bytes: Buffer, instead: (error: unknown) => Buffer): void {
    const entry = this.reserveReply(undefined);
    const fill = (given: Buffer): void => {
      this.#waitingBytes -= bytes.length;
      entry.fill(given, 1);
    };
    this.#waitingBytes += bytes.length;
    settled.then(
      () => fill(bytes),
      (error: unknown) => fill(instead(error)),
    );
  }

  /**
   * Reserves the position of one reply. Reuses the placeholder `last` if nothing was added after
   * it.
   */
  reserveReply(last: ReplyPlaceholder | undefined): ReplyPlaceholder {
    let entry = this.#entries.at(-1);
    if (entry === undefined || entry !== last || entry.left === 0) {
      entry = new OutputQueueEntry(this.#filled);
      this.#entries.push(entry);
    }
    entry.left++;
    return entry;
  }

  /** Calls back with whether all output added up to the end of this tick was sent. */
  whenSent(callback: (isSent: boolean) => void): void {
    this.#sentCallbacks.push(callback);
  }

  /** Handles the closing of the socket, and reports the remaining output as unsent. */
  ended(): void {
    this.#socket.off("drain", this.#listener.onRoom);
    for (const callback of this.#sentCallbacks.splice(0)) callback(false);
  }

  /** Writes the outgoing buffers to the socket. This runs at the end of the tick. */
  write(): void {
    const outgoing = this.#outgoing;
    if (outgoing.length === 0) return;
    if (outgoing.length === 1) this.#writeToSocket(outgoing.pop() as Buffer, true);
    else this.#writeSeveral(outgoing.splice(0));
    this.#listener.onRoom();
    if (this.empty) this.#listener.onEmpty();
  }

  #writeSeveral(buffers: readonly Buffer[]): void {
    const size = buffers.reduce((sum, { length }) => sum + length, 0);
    if (size < buffers.length * JOINED_BYTES_MAX)
      return this.#writeToSocket(Buffer.concat(buffers, size), true);
    this.#socket.cork();
    for (const [at, bytes] of buffers.entries())
      this.#writeToSocket(bytes, at === buffers.length - 1);
    this.#socket.uncork();
  }

  #writeToSocket(bytes: Buffer, isLast: boolean): void {
    this.#waitingBytes -= bytes.length;
    if (!this.#socket.writable) return;
    const { counts } = this.#listener;
    if (counts !== undefined) {
      counts.outputBytes += bytes.length;
      if (isLast) counts.writes++;
    }
    this.#socket.write(bytes, isLast ? this.#onWritten() : undefined);
  }

  /** Returns a write callback that completes the pending whenSent() calls, if any are due. */
  #onWritten(): ((error?: Error | null) => void) | undefined {
    if (this.#sentCallbacks.length === 0 || this.#entries.length > 0) return undefined;
    const callbacks = this.#sentCallbacks.splice(0);
    return (error) => {
      for (const callback of callbacks) callback(error === undefined || error === null);
    };
  }

  readonly #filled = (bytes: Buffer): void => {
    this.#waitingBytes += bytes.length;
    for (let first = this.#entries[0]; first !== undefined; first = this.#entries[0]) {
      for (const piece of first.pieces) this.#send(piece);
      first.pieces = [];
      if (first.left > 0) return;
      this.#entries.shift();
    }
  };

  #send(bytes: Buffer): void {
    if (this.#outgoing.push(bytes) === 1) this.#scheduler.add(this);
  }
}
