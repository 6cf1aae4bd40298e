/**
 * One end of a stream of bytes between two nodes, as a socket would be one. What is sent is cut
 * into frames (node-streams.ts), which arrive in order or not at all.
 *
 * At most WINDOW_BYTES are on their way: more is sent when the other end has read.
 */
import { Duplex } from "node:stream";
import type { Readable } from "node:stream";
import { CronosError } from "../base/errors.ts";

/** Sent and not read by the other end. */
const WINDOW_BYTES = 1024 * 1024;
/** Read bytes that are reported together. */
const CREDIT_BYTES = WINDOW_BYTES / 4;
const FRAME_BYTES = 64 * 1024;

export const frameKinds = [
  "open",
  "taken",
  "data",
  "end",
  "credit",
  "reset",
  "alive",
  "returnable",
  "return",
] as const;
export type FrameKind = (typeof frameKinds)[number];

export interface Frame {
  readonly kind: FrameKind;
  /** How many frames were sent before it, those that may be missed left out. */
  readonly place: number;
  readonly payload: Uint8Array;
}

/** The ends of the client's connection that the stream continues. */
export interface ConnectionEnds {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  /** If an earlier listener has suspended the connection: its user and settings, as JSON. */
  readonly clientState?: object | undefined;
}

/** See protocols/served-socket.ts. */
export interface SuspendedClient {
  readonly state: object;
  /** Requests that have not run. */
  readonly unread: Buffer;
}

/** Of a socket, to be sent as JSON. */
export function plainEnds(ends: ConnectionEnds): ConnectionEnds {
  const { remoteAddress, remotePort, localAddress, localPort, clientState } = ends;
  return { remoteAddress, remotePort, localAddress, localPort, clientState };
}

export interface NodeStreamOptions {
  /** The node at the other end. */
  readonly node: string;
  readonly ends: ConnectionEnds;
  /** Opened by this node, and not by the other one. */
  readonly isOurs: boolean;
  readonly send: (frame: Frame) => void;
  readonly onClose: () => void;
}

export class NodeStream extends Duplex implements ConnectionEnds {
  readonly node: string;
  readonly isOurs: boolean;
  readonly remoteAddress: string | undefined;
  readonly remotePort: number | undefined;
  readonly localAddress: string | undefined;
  readonly localPort: number | undefined;
  readonly clientState: object | undefined;
  /** The other end has called allowReturn(). */
  isReturnable = false;
  /** Set before the end, if the other end has called giveBack(). */
  returned: SuspendedClient | undefined;
  /** What has arrived of that. */
  #returning: Buffer[] | undefined;
  readonly #options: NodeStreamOptions;
  /** Frames sent and received: one that is missing makes the stream useless. */
  #sent = 0;
  #received = 0;
  #room = WINDOW_BYTES;
  /** Bytes that the other end does not know to be read. */
  #unreported = 0;
  #isReading = false;
  #sendRest: (() => void) | undefined;
  #tellTaken: (isTaken: boolean) => void = () => {};
  /** Whether a server has taken it; resolves with false if it broke before. */
  readonly isTaken = new Promise<boolean>((resolve) => {
    this.#tellTaken = resolve;
  });
  #source: Readable | undefined;
  #isReset = false;
  #hasEnded = false;

  constructor(options: NodeStreamOptions) {
    super({ allowHalfOpen: true });
    this.#options = options;
    this.node = options.node;
    this.isOurs = options.isOurs;
    const { remoteAddress, remotePort, localAddress, localPort } = options.ends;
    this.remoteAddress = remoteAddress;
    this.remotePort = remotePort;
    this.localAddress = localAddress;
    this.localPort = localPort;
    this.clientState = options.ends.clientState;
    this.on("pipe", (source: Readable) => {
      this.#source = source;
    });
  }

  /** Takes a frame from the other end. */
  receive({ kind, place, payload }: Frame & { readonly payload: Buffer }): void {
    if (this.destroyed) return;
    if (kind !== "reset" && place !== this.#received) {
      this.destroy(lost(this.node));
      return;
    }
    if (isCounted(kind)) this.#received++;
    switch (kind) {
      case "data":
        this.#unreported += payload.length;
        this.#returning?.push(payload);
        this.#isReading = this.#returning !== undefined || this.push(payload);
        this.#reportRead();
        break;
      case "end":
        this.#hasEnded = true;
        this.returned = this.#returning && readReturned(Buffer.concat(this.#returning));
        this.push(null);
        break;
      case "returnable":
        this.isReturnable = true;
        break;
      case "return":
        this.#returning = [];
        this.finish();
        break;
      case "credit":
        this.#room += payload.readUInt32LE();
        this.#sendRest?.();
        break;
      case "taken":
        this.#tellTaken(true);
        break;
      case "alive":
        break;
      case "open":
      case "reset":
        this.#isReset = true;
        // A server that has ended in order: its last answers must still be read.
        if (this.isOurs && this.#hasEnded && !this.readableEnded) {
          this.once("end", () => this.destroy());
        } else this.destroy(this.#hasEnded && this.writableFinished ? undefined : lost(this.node));
    }
  }

  /** Sends a frame that may be missed, and shows the other end whether it misses others. */
  tellAlive(): void {
    this.#send("alive", nothing);
  }

  /** A server has taken it here. */
  taken(): void {
    this.#send("taken", nothing);
  }

  /** Sends nothing more of what is piped into it; what is on its way is still answered. */
  finish(): void {
    this.#source?.unpipe(this);
    this.end();
  }

  allowReturn(): void {
    this.#send("returnable", nothing);
  }

  /** Returns the client to the other end, with all that is unread or still on its way here. */
  giveBack(): Promise<void> {
    this.write(nothing, () => {
      this.#send("return", nothing);
      this.write(`${JSON.stringify(this.clientState)}\n`);
      this.pipe(this);
    });
    return new Promise((resolve) => this.once("close", resolve));
  }

  /** What sockets have, for those who take one. */
  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  /** A client that is idle is noticed where it is connected. */
  setTimeout(): this {
    return this;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  destroySoon(): void {
    this.end(() => this.destroy());
  }

  override _read(): void {
    this.#isReading = true;
    this.#reportRead();
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error) => void): void {
    this.#write(chunk, done);
  }

  override _writev(
    chunks: readonly { readonly chunk: Buffer }[],
    done: (error?: Error) => void,
  ): void {
    this.#write(Buffer.concat(chunks.map(({ chunk }) => chunk)), done);
  }

  override _final(done: (error?: Error) => void): void {
    this.#send("end", nothing);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const isOver = this.#hasEnded && this.writableFinished;
    if (!this.#isReset && !isOver) this.#send("reset", nothing);
    this.#sendRest = undefined;
    this.#tellTaken(false);
    this.#options.onClose();
    done(error);
  }

  #send(kind: FrameKind, payload: Uint8Array): void {
    this.#options.send({ kind, place: this.#sent, payload });
    if (isCounted(kind)) this.#sent++;
  }

  #write(bytes: Buffer, done: (error?: Error) => void): void {
    let at = 0;
    this.#sendRest = () => {
      while (at < bytes.length && this.#room > 0) {
        const end = Math.min(bytes.length, at + Math.min(this.#room, FRAME_BYTES));
        this.#room -= end - at;
        this.#send("data", bytes.subarray(at, end));
        at = end;
      }
      if (at < bytes.length) return;
      this.#sendRest = undefined;
      done();
    };
    this.#sendRest();
  }

  #reportRead(): void {
    if (!this.#isReading || this.#unreported < CREDIT_BYTES) return;
    this.#send("credit", u32(this.#unreported));
    this.#unreported = 0;
  }
}

const nothing = Buffer.alloc(0);

/** Whether the stream is useless without this frame. */
function isCounted(kind: FrameKind): boolean {
  return kind === "data" || kind === "end" || kind === "credit" || kind === "return";
}

/** What cannot be read just ends the connection. */
function readReturned(bytes: Buffer): SuspendedClient | undefined {
  const end = bytes.indexOf("\n");
  try {
    const state = JSON.parse(bytes.toString("utf8", 0, end)) as object;
    return { state, unread: bytes.subarray(end + 1) };
  } catch {
    return undefined;
  }
}

function u32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(value);
  return bytes;
}

function lost(node: string): CronosError {
  return new CronosError("UNAVAILABLE", `Connection to node ${node} was lost`, {
    details: { node },
  });
}
