/**
 * One end of a socket-like byte stream between two nodes. Data is split into frames
 * (inter-node-multiplexer.ts), which arrive in order or not at all.
 *
 * A data frame needs credit, and room in a window. Credit limits what this stream has sent and the
 * receiver has not read. The window limits what all streams have in flight (send-window.ts).
 */
import { Duplex } from "node:stream";
import type { Readable } from "node:stream";
import { CronosError } from "../base/errors.ts";
import type { AheadPlaces } from "./ahead-places.ts";
import type { SendWindow } from "./send-window.ts";

/** The maximum number of bytes that are sent but not yet read by the other end. */
const WINDOW_BYTES = 1024 * 1024;
/**
 * The receiver sends a credit frame after reading this many bytes. To send more while so many are
 * unread, a stream needs a place (ahead-places.ts).
 */
const CREDIT_BYTES = WINDOW_BYTES / 4;
const FRAME_BYTES = 64 * 1024;

export const interNodeFrameKinds = [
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
export type InterNodeFrameKind = (typeof interNodeFrameKinds)[number];

export interface InterNodeFrame {
  readonly kind: InterNodeFrameKind;
  /**
   * The sequence number: how many "data", "end", "credit" and "return" frames were sent before this
   * one.
   */
  readonly place: number;
  readonly payload: Uint8Array;
}

/** The addresses of the client connection that a stream forwards. */
export interface ConnectionEndpoints {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  /**
   * The authenticated user and session settings, as a JSON value, if another listener suspended
   * this connection so that it can be resumed elsewhere.
   */
  readonly clientState?: object | undefined;
}

/**
 * A client connection that was suspended between two commands (see
 * protocols/suspendable-socket.ts).
 */
export interface SuspendedClient {
  readonly state: object;
  /** The bytes of the requests that have not run yet. */
  readonly unread: Buffer;
}

/** Copies the addresses and the client state from a socket, so that they can be sent as JSON. */
export function serializableEndpoints(ends: ConnectionEndpoints): ConnectionEndpoints {
  const { remoteAddress, remotePort, localAddress, localPort, clientState } = ends;
  return { remoteAddress, remotePort, localAddress, localPort, clientState };
}

export interface InterNodeStreamOptions {
  /** The node at the other end. */
  readonly node: string;
  readonly ends: ConnectionEndpoints;
  /** Whether this node opened the stream. */
  readonly isOurs: boolean;
  readonly send: (frame: InterNodeFrame) => void;
  /** Returns the window that a data frame of this size shares with those of other streams. */
  readonly windowFor: (frameBytes: number) => SharedWindow;
  /** The places that all streams to the same node share. */
  readonly places: AheadPlaces;
  /** Called before the stream breaks because a frame is missing. */
  readonly onFrameLost?: () => void;
  readonly onClose: () => void;
}

type SharedWindow = Pick<SendWindow, "mustWait" | "wait" | "cancelWait" | "addSent">;

export class InterNodeStream extends Duplex implements ConnectionEndpoints {
  readonly node: string;
  readonly isOurs: boolean;
  readonly remoteAddress: string | undefined;
  readonly remotePort: number | undefined;
  readonly localAddress: string | undefined;
  readonly localPort: number | undefined;
  readonly clientState: object | undefined;
  /**
   * Whether the other end can take its forwarded client connection back, which it announces with
   * allowReturn().
   */
  isReturnable = false;
  /**
   * The client connection that the other end has handed back with returnClient(). It is set before
   * the "end" event.
   */
  returned: SuspendedClient | undefined;
  /** The bytes of data sent so far. They grow during a write that has to wait for other streams. */
  sentBytes = 0;
  /** Whether all data of the other end has arrived. Some of it may still be unread. */
  hasEnded = false;
  /** The data received so far for a client connection that is being handed back. */
  #returning: Buffer[] | undefined;
  readonly #options: InterNodeStreamOptions;
  /** The counts of sent and received frames. They detect a lost frame, which breaks the stream. */
  #sent = 0;
  #received = 0;
  #creditBytes = WINDOW_BYTES;
  /**
   * The number of received bytes that have not yet been granted back to the sender as flow-control
   * credit.
   */
  #unreported = 0;
  #isReading = false;
  #sendRest: (() => void) | undefined;
  /** It is set while the next data frame waits for its turn in a window. */
  #cancelWait: (() => void) | undefined;
  #resolveAccepted: (isTaken: boolean) => void = () => {};
  /**
   * Resolves with true when a server accepts the stream, or with false if the stream breaks first.
   */
  readonly isAccepted = new Promise<boolean>((resolve) => {
    this.#resolveAccepted = resolve;
  });
  #source: Readable | undefined;
  #isReset = false;

  constructor(options: InterNodeStreamOptions) {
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

  /** Handles a frame from the other end. */
  receive({ kind, place, payload }: InterNodeFrame & { readonly payload: Buffer }): void {
    if (this.destroyed) return;
    if (kind !== "reset" && place !== this.#received) {
      this.#options.onFrameLost?.();
      this.destroy(connectionLostError(this.node));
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
        this.hasEnded = true;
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
        this.#creditBytes += payload.readUInt32LE();
        this.#options.places.noteRead(this, this.#sendRest !== undefined);
        if (!this.#awaitsCredit()) this.#options.places.release(this);
        if (this.#cancelWait === undefined) this.#sendRest?.();
        break;
      case "taken":
        this.#resolveAccepted(true);
        break;
      case "alive":
        break;
      case "open":
      case "reset":
        this.#isReset = true;
        // If the server has ended the stream gracefully, destroy it only after its last replies
        // have been read.
        if (this.isOurs && this.hasEnded && !this.readableEnded) {
          this.once("end", () => this.destroy());
        } else
          this.destroy(
            this.hasEnded && this.writableFinished ? undefined : connectionLostError(this.node),
          );
    }
  }

  /** Sends a keep-alive frame, whose sequence number also lets the other end detect lost frames. */
  sendKeepAlive(): void {
    this.#send("alive", nothing);
  }

  /** Notifies the other end that a local server has accepted the stream. */
  accept(): void {
    this.#send("taken", nothing);
  }

  /**
   * Stops forwarding piped data and half-closes the stream. Requests in flight are still answered.
   */
  finish(): void {
    this.#source?.unpipe(this);
    this.end();
  }

  allowReturn(): void {
    this.#send("returnable", nothing);
  }

  /**
   * Hands the forwarded client connection back to the other end, together with all data that is
   * unread or still in flight.
   */
  returnClient(): Promise<void> {
    this.write(nothing, () => {
      this.#send("return", nothing);
      this.write(`${JSON.stringify(this.clientState)}\n`);
      this.pipe(this);
    });
    return new Promise((resolve) => this.once("close", resolve));
  }

  /** This method and the following ones exist for code that expects a net.Socket. */
  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  /** Does nothing, because the node that holds the client's socket detects idle clients. */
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
    const isOver = this.hasEnded && this.writableFinished;
    if (!this.#isReset && !isOver) this.#send("reset", nothing);
    this.#sendRest = undefined;
    this.#cancelWait?.();
    this.#options.places.release(this);
    this.#resolveAccepted(false);
    this.#options.onClose();
    done(error);
  }

  #send(kind: InterNodeFrameKind, payload: Uint8Array): void {
    this.#options.send({ kind, place: this.#sent, payload });
    if (isCounted(kind)) this.#sent++;
  }

  #write(bytes: Buffer, done: (error?: Error) => void): void {
    let at = 0;
    const sendFrame = (size: number, window: SharedWindow): void => {
      this.#creditBytes -= size;
      this.sentBytes += size;
      this.#send("data", bytes.subarray(at, at + size));
      window.addSent(size);
      at += size;
    };
    this.#sendRest = () => {
      while (at < bytes.length && this.#mayUseCredit()) {
        const size = Math.min(bytes.length - at, this.#creditBytes, FRAME_BYTES);
        const window = this.#options.windowFor(size);
        if (window.mustWait) {
          this.#waitForTurn(window, () => sendFrame(size, window));
          return;
        }
        sendFrame(size, window);
      }
      if (at < bytes.length) return;
      this.#sendRest = undefined;
      done();
    };
    this.#sendRest();
  }

  /** Whether so much is unread that the other end will send a credit frame when it reads. */
  #awaitsCredit(): boolean {
    return WINDOW_BYTES - this.#creditBytes >= CREDIT_BYTES;
  }

  #mayUseCredit(): boolean {
    if (!this.#awaitsCredit()) return true;
    return this.#creditBytes > 0 && this.#options.places.take(this);
  }

  #waitForTurn(window: SharedWindow, sendFrame: () => void): void {
    const onTurn = (): void => {
      this.#cancelWait = undefined;
      sendFrame();
      this.#sendRest?.();
    };
    this.#cancelWait = () => window.cancelWait(onTurn);
    window.wait(onTurn);
  }

  #reportRead(): void {
    if (!this.#isReading || this.#unreported < CREDIT_BYTES) return;
    this.#send("credit", u32(this.#unreported));
    this.#unreported = 0;
  }
}

const nothing = Buffer.alloc(0);

/**
 * Returns whether this kind of frame advances the sequence number, so that losing it breaks the
 * stream.
 */
function isCounted(kind: InterNodeFrameKind): boolean {
  return kind === "data" || kind === "end" || kind === "credit" || kind === "return";
}

/**
 * Decodes the session state and unread bytes of a forwarded client connection that the other node
 * has handed back. Malformed data gives undefined, which simply closes the connection.
 */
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

function connectionLostError(node: string): CronosError {
  return new CronosError("UNAVAILABLE", `Connection to node ${node} was lost`, {
    details: { node },
  });
}
