/**
 * Sends and receives the frames of socket-frames.ts, on both the client and the server. It answers
 * pings itself. While its reader wants no frames, it stops reading the socket at the next chunk, so
 * that TCP slows the sender down.
 */
import type { Duplex } from "node:stream";
import { toCronosError } from "../../../base/errors.ts";
import type { Clock } from "../../../ports/clock.ts";
import { sentBytesOf } from "../../sent-bytes.ts";
import { noBytes } from "./envelope.ts";
import { allocateFrame, encodeFrame, frameKinds, FrameParser } from "./socket-frames.ts";
import type { Frame } from "./socket-frames.ts";
import { SocketKeepalive } from "./socket-keepalive.ts";
import type { KeepaliveTimes, WatchedSocket } from "./socket-keepalive.ts";

/** Up to this size, copying a payload behind its header is cheaper than writing two buffers. */
const COPIED_BYTES_MAX = 16 * 1024;

export interface FrameReader {
  /** Whether the reader accepts a frame now. When this becomes true again, it must call read(). */
  readonly wantsFrame: boolean;
  onFrame(frame: Frame): void;
  /** Called with the received size of a frame that is still incomplete. */
  onPartialFrame?(bytes: number): void;
  onClose(reason: string): void;
}

export interface FramedSocketOptions {
  readonly clock: Clock;
  readonly keepalive: KeepaliveTimes;
  readonly payloadBytesMax: number;
}

export class FramedSocket implements WatchedSocket {
  isPaused = false;
  readonly #socket: Duplex;
  readonly #reader: FrameReader;
  readonly #parser: FrameParser;
  readonly #keepalive: SocketKeepalive;
  #isReading = false;
  #hasData = false;
  #isPongDue = false;
  #isEnding = false;
  #closeReason: string | undefined;

  constructor(socket: Duplex, reader: FrameReader, options: FramedSocketOptions) {
    this.#socket = socket;
    this.#reader = reader;
    this.#parser = new FrameParser(options.payloadBytesMax);
    this.#keepalive = new SocketKeepalive(this, options.clock, options.keepalive);
    socket.on("data", (chunk: Buffer) => this.#received(chunk));
    socket.on("error", (error) => this.destroy(`Connection dropped: ${error.message}`));
    socket.once("end", () => this.destroy());
    socket.once("close", () => {
      this.#keepalive.stop();
      reader.onClose(this.#closeReason ?? "Connection dropped");
    });
  }

  get isDestroyed(): boolean {
    return this.#socket.destroyed;
  }

  /** Sends a frame, and calls `sent` when the system has taken it, unless the socket fails. */
  send(kind: number, payload: Buffer, sent?: () => void): void {
    const socket = this.#socket;
    if (!socket.writable) return;
    const written = sent && ((error?: Error | null): void => (error ? undefined : sent()));
    if (payload.length <= COPIED_BYTES_MAX) {
      socket.write(encodeFrame(kind, payload), written);
      return;
    }
    socket.cork();
    socket.write(allocateFrame(kind, payload.length, 0));
    socket.write(payload, written);
    socket.uncork();
  }

  /** Passes frames to the reader for as long as it wants them. */
  read(): void {
    if (this.#isReading) return;
    this.#isReading = true;
    try {
      while (this.#reader.wantsFrame && !this.isDestroyed && this.#passFrame());
    } finally {
      this.#isReading = false;
    }
    if (this.#isPongDue) this.pong();
    if (this.#reader.wantsFrame) this.#resume();
  }

  /**
   * Ends this side, and discards input until the peer closes. Closing with unread input would reset
   * the connection, and the peer could lose the last frames.
   */
  end(): void {
    this.#isEnding = true;
    this.#socket.end();
    this.#resume();
  }

  destroy(reason?: string): void {
    this.#closeReason ??= reason;
    this.#socket.destroy();
  }

  blockedAt(): number | undefined {
    return this.#socket.writableLength > 0 ? sentBytesOf(this.#socket) : undefined;
  }

  ping(): void {
    this.send(frameKinds.ping, noBytes);
  }

  /** Bytes that are waiting to be sent will serve as the answer, so pongs cannot pile up. */
  pong(): void {
    this.#isPongDue = false;
    if (this.#socket.writableLength === 0) this.send(frameKinds.pong, noBytes);
  }

  onSilent(): void {
    this.destroy("Connection dropped: no answer to a ping");
  }

  #received(chunk: Buffer): void {
    if (this.#isEnding) return;
    this.#parser.push(chunk);
    this.#hasData = false;
    if (this.#reader.wantsFrame) this.read();
    else {
      this.isPaused = true;
      this.#socket.pause();
    }
    this.#keepalive.received(this.#hasData || this.#parser.bufferedBytes > 0);
  }

  #resume(): void {
    if (!this.isPaused) return;
    this.isPaused = false;
    this.#keepalive.received(true);
    this.#socket.resume();
  }

  /** Returns false if no complete frame is buffered. */
  #passFrame(): boolean {
    let frame: Frame | undefined;
    try {
      frame = this.#parser.next();
    } catch (error) {
      this.destroy(toCronosError(error).message);
      return false;
    }
    if (frame === undefined) this.#reader.onPartialFrame?.(this.#parser.bufferedBytes);
    else if (frame.kind === frameKinds.ping) this.#isPongDue = true;
    else if (frame.kind !== frameKinds.pong) {
      this.#hasData = true;
      this.#reader.onFrame(frame);
    }
    return frame !== undefined;
  }
}
