/**
 * Presents a plain socket as the outer call of an exchange, so that serve-multiplexed-stream.ts
 * serves it like the Exchange rpc. A socket carries one exchange, and closing it cancels the calls.
 */
import { Metadata } from "@grpc/grpc-js";
import type { MessageAllowance } from "../../message-allowance.ts";
import type { ClientSocket } from "../../open-port.ts";
import { useSharedReadBuffer } from "../../shared-read-buffer.ts";
import { encodeEnvelopes, encodeMetadata, requestBytesMax } from "./envelope.ts";
import { FramedSocket } from "./framed-socket.ts";
import type { FramedSocketOptions, FrameReader } from "./framed-socket.ts";
import { MessageMeter } from "./message-meter.ts";
import type { MeteredStream } from "./message-meter.ts";
import { createStatusEnvelope } from "./served-call.ts";
import type { InterceptedCall, OuterCall, SentStatus } from "./served-call.ts";
import { frameKinds } from "./socket-frames.ts";
import type { Frame } from "./socket-frames.ts";

type Listener = Parameters<InterceptedCall["start"]>[0];

export interface ServedSocketOptions extends Pick<FramedSocketOptions, "clock" | "keepalive"> {
  readonly allowance: MessageAllowance | undefined;
}

export class ServedSocket implements OuterCall, FrameReader, MeteredStream {
  readonly meter: MessageMeter | undefined;
  readonly growsWhileWaiting = false;
  readonly #socket: ClientSocket;
  readonly #frames: FramedSocket;
  readonly #ends: ReturnType<OuterCall["getConnectionInfo"]>;
  #listener: Listener | undefined;
  #wantsMessage = false;
  /** Whether the message allowance has stopped a large message. */
  #isHeld = false;

  /** The client's greeting must have been consumed. */
  constructor(socket: ClientSocket, { allowance, ...options }: ServedSocketOptions) {
    const { remoteAddress, remotePort, localAddress, localPort } = socket;
    this.#ends = { remoteAddress, remotePort, localAddress, localPort };
    this.#socket = socket;
    useSharedReadBuffer(socket);
    this.#frames = new FramedSocket(socket, this, { ...options, payloadBytesMax: requestBytesMax });
    this.meter = allowance && new MessageMeter(this, allowance);
  }

  start(listener: Listener): void {
    this.#listener = listener;
    listener.onReceiveMetadata(new Metadata());
  }

  startRead(): void {
    this.#wantsMessage = true;
    this.#frames.read();
  }

  sendMetadata(headers: Metadata): void {
    this.#frames.send(frameKinds.accepted, encodeMetadata(headers));
  }

  sendMessage(message: Buffer, sent: () => void): void {
    this.#frames.send(frameKinds.message, message, sent);
  }

  sendStatus(sent: SentStatus): void {
    this.#frames.send(frameKinds.status, encodeEnvelopes([createStatusEnvelope(0, sent)]));
    this.#frames.end();
  }

  getPeer(): string {
    const { remoteAddress, remotePort } = this.#ends;
    return `${remoteAddress}:${remotePort}`;
  }

  getConnectionInfo(): ReturnType<OuterCall["getConnectionInfo"]> {
    return this.#ends;
  }

  get wantsFrame(): boolean {
    return this.#wantsMessage && !this.#isHeld;
  }

  onFrame({ kind, payload }: Frame): void {
    if (kind !== frameKinds.message) return this.#frames.destroy();
    this.#wantsMessage = false;
    this.meter?.onComplete();
    return this.#listener?.onReceiveMessage(payload);
  }

  onPartialFrame(bytes: number): void {
    this.meter?.onPartial(bytes);
  }

  onClose(): void {
    this.#listener?.onCancel();
  }

  get isDestroyed(): boolean {
    return this.#frames.isDestroyed;
  }

  pause(): void {
    this.#isHeld = true;
  }

  resume(): void {
    this.#isHeld = false;
    this.#frames.read();
  }

  disconnect(): void {
    this.#frames.destroy();
  }

  onceClosed(run: () => void): void {
    this.#socket.once("close", run);
  }
}
