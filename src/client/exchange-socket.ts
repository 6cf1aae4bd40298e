/**
 * The client's end of an exchange on a plain socket. It has the interface of the Exchange call, so
 * client-call-multiplexer.ts uses either.
 *
 *   connecting ──(the server accepts the greeting)──▶ open ──(retire())──▶ retired
 *   any ──(a status, an error, silence or cancelWithStatus())──▶ closed
 */
import { connect } from "node:net";
import type { Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { ConnectionOptions } from "node:tls";
import { Metadata, status } from "@grpc/grpc-js";
import type { StatusObject } from "@grpc/grpc-js";
import { toCronosError } from "../base/errors.ts";
import type { Clock } from "../ports/clock.ts";
import { decodeMetadata, EnvelopeReader } from "../protocols/grpc/envelopes/envelope.ts";
import { FramedSocket } from "../protocols/grpc/envelopes/framed-socket.ts";
import type { FrameReader } from "../protocols/grpc/envelopes/framed-socket.ts";
import { frameKinds, socketGreeting } from "../protocols/grpc/envelopes/socket-frames.ts";
import type { Frame } from "../protocols/grpc/envelopes/socket-frames.ts";
import type { KeepaliveTimes } from "../protocols/grpc/envelopes/socket-keepalive.ts";
import { useSharedReadBuffer } from "../protocols/shared-read-buffer.ts";
import type { CallListener, OuterCall, SendContext } from "./multiplexed-call.ts";

/** The limit of the frame format. Responses have no other limit, as with gRPC. */
const RESPONSE_BYTES_MAX = 2 ** 32 - 1;

export interface ExchangeSocketOptions {
  readonly clock: Clock;
  readonly keepalive: KeepaliveTimes;
  /** If omitted, the socket does not use TLS. */
  readonly tls: ConnectionOptions | undefined;
  /** A local socket to use instead of connecting to the address. */
  readonly connected?: Socket;
}

export class ExchangeSocket implements OuterCall, FrameReader {
  readonly wantsFrame = true;
  /** The server's headers, once it has accepted the greeting. */
  headers = new Metadata();
  readonly #address: string;
  readonly #socket: Socket;
  readonly #frames: FramedSocket;
  readonly #onChange: () => void;
  #state: "connecting" | "open" | "retired" | "closed" = "connecting";
  #listener: CallListener | undefined;
  #status: StatusObject | undefined;

  /** Starts to connect to "host:port". `onChange` is called after each change of `state`. */
  constructor(address: string, options: ExchangeSocketOptions, onChange: () => void) {
    const { clock, keepalive, tls } = options;
    const [, host = "", port = ""] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
    const to = { host, port: Number(port) };
    // ALPN names HTTP/2, because the greeting is the start of an HTTP/2 connection.
    const socket =
      options.connected ??
      (tls ? connectTls({ ...tls, ...to, ALPNProtocols: ["h2"] }) : connect(to));
    socket.once("connect", () => useSharedReadBuffer(socket));
    socket.setNoDelay().write(socketGreeting);
    this.#address = address;
    this.#socket = socket;
    this.#onChange = onChange;
    const limits = { clock, keepalive, payloadBytesMax: RESPONSE_BYTES_MAX };
    this.#frames = new FramedSocket(socket, this, limits);
  }

  get state(): "connecting" | "open" | "retired" | "closed" {
    return this.#state;
  }

  /** Whether an exchange has begun on the socket. That exchange closes it. */
  get isTaken(): boolean {
    return this.#listener !== undefined;
  }

  /** Begins the exchange. The socket must be open. */
  start(_metadata: Metadata, listener: CallListener): void {
    this.#listener = listener;
    this.setIdle(false);
    listener.onReceiveMetadata(this.headers);
  }

  /** Does nothing: each call has its own flow control, so the client can always read. */
  startRead(): void {}

  sendMessageWithContext({ callback }: SendContext, message: Buffer): void {
    this.#frames.send(frameKinds.message, message, callback);
  }

  cancelWithStatus(code: status, details: string): void {
    this.#status ??= { code, details, metadata: new Metadata() };
    this.#frames.destroy();
    this.retire();
  }

  getPeer(): string {
    return this.#address;
  }

  setIdle(isIdle: boolean): boolean {
    if (isIdle) this.#socket.unref();
    else this.#socket.ref();
    return true;
  }

  retire(): void {
    if (this.#state === "open") this.#change("retired");
  }

  onFrame(frame: Frame): void {
    const listener = this.#listener;
    if (frame.kind === frameKinds.message && listener !== undefined) {
      return listener.onReceiveMessage(frame.payload);
    }
    try {
      return this.#onControlFrame(frame);
    } catch (error) {
      return this.cancelWithStatus(status.INTERNAL, toCronosError(error).message);
    }
  }

  onClose(details: string): void {
    this.#change("closed");
    const dropped = { code: status.UNAVAILABLE, details, metadata: new Metadata() };
    this.#listener?.onReceiveStatus(this.#status ?? dropped);
  }

  #onControlFrame({ kind, payload }: Frame): void {
    if (kind === frameKinds.accepted && this.#state === "connecting") {
      this.headers = decodeMetadata(payload);
      this.setIdle(true);
      return this.#change("open");
    }
    const ended = kind === frameKinds.status ? new EnvelopeReader(payload).next() : undefined;
    // Before the first call, a message can only announce the server's shutdown.
    if (ended === undefined) return this.cancelWithStatus(status.UNAVAILABLE, "Connection dropped");
    return this.cancelWithStatus(ended.number, ended.bytes.toString());
  }

  #change(state: "open" | "retired" | "closed"): void {
    this.#state = state;
    this.#onChange();
  }
}
