/**
 * What is to be sent on a socket, in order. An entry may have to wait until something is durable,
 * or for another process; all behind it wait too.
 *
 *   add, addWhen ─▶ entries ─ ready, and all before it ─▶ outgoing ─ end of the turn ─▶ socket
 *
 * All connections of a listener write together, at the end of the turn of the event loop (a
 * WriteTurn): a write that wakes a sleeping client costs several times one to a client that is
 * awake, and what came to be sent in one turn on one socket is one write.
 */
import type { ClientSocket } from "../open-port.ts";
import type { ExpectedReplies } from "./command.ts";

class Entry implements ExpectedReplies {
  /** What has come of it, and was not sent. */
  pieces: Buffer[] = [];
  /** How many replies it still waits for. */
  left = 0;
  readonly #filled: (bytes: Buffer) => void;

  constructor(filled: (bytes: Buffer) => void) {
    this.#filled = filled;
  }

  get isHeld(): boolean {
    return this.pieces.length > 0;
  }

  fill(bytes: Buffer, count: number): void {
    // The first push() would allocate room for 17.
    if (this.pieces.length === 0) this.pieces = [bytes];
    else this.pieces.push(bytes);
    this.left -= count;
    this.#filled(bytes);
  }
}

export interface OutputListener {
  /** Called when data was written to the socket, or the client has read some. */
  readonly onRoom: () => void;
  /** Called when everything is written to the socket. */
  readonly onEmpty: () => void;
  /** Writes to the socket are added to these counters. */
  readonly counts?: { outputBytes: number; writes: number };
}

/** The queues that have something to write when the turn ends. */
export class WriteTurn {
  readonly #soon: (run: () => void) => void;
  #queues: OutputQueue[] = [];

  /** `soon` runs a function when what the event loop has at hand is done. */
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
  readonly #listener: OutputListener;
  readonly #turn: WriteTurn;
  readonly #entries: Entry[] = [];
  /** To be written at the end of the turn. */
  readonly #outgoing: Buffer[] = [];
  /** Of the entries and of what is outgoing. */
  #waitingBytes = 0;
  #curious: ((isSent: boolean) => void)[] = [];

  constructor(socket: ClientSocket, turn: WriteTurn, listener: OutputListener) {
    this.#socket = socket;
    this.#turn = turn;
    this.#listener = listener;
    socket.on("drain", listener.onRoom);
  }

  /** Bytes that wait here or in the socket. */
  get bytes(): number {
    return this.#waitingBytes + this.#socket.writableLength;
  }

  get empty(): boolean {
    return this.#entries.length === 0 && this.#outgoing.length === 0;
  }

  /** Bytes that the client has not taken, of those that could be sent. */
  get socketBytes(): number {
    return this.#socket.writableLength;
  }

  /** Sends `bytes` behind what waits. */
  add(bytes: Buffer): void {
    if (this.#entries.length > 0) return this.expect(undefined).fill(bytes, 1);
    this.#waitingBytes += bytes.length;
    return this.#send(bytes);
  }

  /**
   * Sends `bytes` once `settled` resolves; if it rejects, sends the result of `instead` for the
   * error.
   */
  addWhen(settled: Promise<void>, bytes: Buffer, instead: (error: unknown) => Buffer): void {
    const entry = this.expect(undefined);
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

  /** See ClientConnection. */
  expect(last: ExpectedReplies | undefined): ExpectedReplies {
    let entry = this.#entries.at(-1);
    if (entry === undefined || entry !== last || entry.left === 0) {
      entry = new Entry(this.#filled);
      this.#entries.push(entry);
    }
    entry.left++;
    return entry;
  }

  /** Resolves with whether everything that is added until the end of the turn was sent. */
  whenSent(tell: (isSent: boolean) => void): void {
    this.#curious.push(tell);
  }

  /** The socket is closed: what is still here will not be sent. */
  ended(): void {
    this.#socket.off("drain", this.#listener.onRoom);
    for (const tell of this.#curious.splice(0)) tell(false);
  }

  /** Hands what is outgoing to the socket: the end of the turn. */
  write(): void {
    const outgoing = this.#outgoing;
    if (outgoing.length === 0) return;
    const isOne = outgoing.length === 1;
    const bytes = isOne ? (outgoing.pop() as Buffer) : Buffer.concat(outgoing.splice(0));
    this.#waitingBytes -= bytes.length;
    if (this.#socket.writable) {
      const { counts } = this.#listener;
      if (counts !== undefined) {
        counts.outputBytes += bytes.length;
        counts.writes++;
      }
      this.#socket.write(bytes, this.#onWritten());
    }
    this.#listener.onRoom();
    if (this.empty) this.#listener.onEmpty();
  }

  /** The callback for the end of this write, if one is needed. */
  #onWritten(): ((error?: Error | null) => void) | undefined {
    if (this.#curious.length === 0 || this.#entries.length > 0) return undefined;
    const curious = this.#curious.splice(0);
    return (error) => {
      for (const tell of curious) tell(error === undefined || error === null);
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
    if (this.#outgoing.push(bytes) === 1) this.#turn.add(this);
  }
}
