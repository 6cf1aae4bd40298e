/**
 * Implements the gRPC library's call interface on top of an exchange (client-call-multiplexer.ts).
 * If the server refuses the enveloped call, the call restarts as an ordinary gRPC call.
 */
import { Metadata, status } from "@grpc/grpc-js";
import type { experimental, StatusObject } from "@grpc/grpc-js";
import { runAfterMicrotasks, runOnNextLoopTick } from "../ports/machine-time.ts";
import { CallFlowControl } from "../protocols/grpc/envelopes/call-flow.ts";
import {
  decodeMetadata,
  encodeMetadata,
  createEnvelope,
  envelopeKinds,
  requestBytesMax,
} from "../protocols/grpc/envelopes/envelope.ts";
import type { Envelope } from "../protocols/grpc/envelopes/envelope.ts";
import type { EnvelopeOutbox } from "../protocols/grpc/envelopes/outbox.ts";

export type GrpcCallStream = experimental.CallStream;
export type CallListener = Parameters<GrpcCallStream["start"]>[1];
export type SendContext = Parameters<GrpcCallStream["sendMessageWithContext"]>[0];

/** The maximum message size. A larger message would make the server end the whole exchange. */
const MESSAGE_BYTES_MAX = requestBytesMax - 1024;

/** Returns an error message if the request is too large to send. */
export function oversizedRequestMessage({ length }: Buffer): string | undefined {
  if (length <= MESSAGE_BYTES_MAX) return undefined;
  return `Request of ${length} bytes is larger than maximum size ${MESSAGE_BYTES_MAX}: split it`;
}

/** What carries an exchange: the Exchange call, or a plain socket. */
export interface OuterCall extends Pick<
  GrpcCallStream,
  "start" | "startRead" | "sendMessageWithContext" | "cancelWithStatus" | "getPeer"
> {
  /** Sets whether the process may exit although the carrier is open. Returns false if it cannot. */
  setIdle?(isIdle: boolean): boolean;
  /** Called when the exchange takes no more calls. */
  retire?(): void;
}

/** The exchange (a stream shared by many calls) that carries a call. */
export interface SharedCallStream {
  readonly outbox: Pick<EnvelopeOutbox, "add">;
  readonly outer: OuterCall;
  /** Whether the server has confirmed that it supports envelopes. */
  readonly isAccepted: boolean;
  /** The channel's target, which gRPC reports as the peer of a call that was not sent. */
  readonly target: string;
  /** Creates an ordinary gRPC call, with its own HTTP/2 stream. */
  plainCall(path: string): GrpcCallStream;
  onEnded(call: number): void;
}

export class MultiplexedCall implements GrpcCallStream {
  readonly #id: number;
  readonly #path: string;
  readonly #sharedStream: SharedCallStream;
  readonly #flow: CallFlowControl;
  #started: { readonly metadata: Metadata; readonly listener: CallListener } | undefined;
  /**
   * The first request message, kept so that restart() can resend it. It is dropped when a second
   * message is sent or any reply arrives.
   */
  #firstMessage: Buffer | undefined;
  #canRestart = true;
  /** The write callback of the first message, deferred until the server accepts the exchange. */
  #afterAccepted: (() => void) | undefined;
  #isHalfClosed = false;
  #hasMessages = false;
  #status: StatusObject | undefined;
  #hasEnded = false;
  /** Whether the call has failed without reaching a handler, so that the caller may repeat it. */
  #isUnsent = false;
  #plain: GrpcCallStream | undefined;

  constructor(id: number, path: string, carrier: SharedCallStream) {
    this.#id = id;
    this.#path = path;
    this.#sharedStream = carrier;
    this.#flow = new CallFlowControl(id, carrier.outbox, this);
  }

  start(metadata: Metadata, listener: CallListener): void {
    this.#started = { metadata, listener };
    const opening = { bytes: pathBytes(this.#path), metadata: encodeMetadata(metadata) };
    this.#sharedStream.outbox.add(createEnvelope(this.#id, envelopeKinds.open, opening));
  }

  sendMessageWithContext(context: SendContext, message: Buffer): void {
    if (this.#plain !== undefined) return this.#plain.sendMessageWithContext(context, message);
    const problem = oversizedRequestMessage(message);
    if (problem !== undefined) this.cancelWithStatus(status.RESOURCE_EXHAUSTED, problem);
    const { callback } = context;
    if (this.#status !== undefined) return callback?.();
    this.#canRestart &&= this.#firstMessage === undefined;
    this.#firstMessage = this.#canRestart ? message : undefined;
    if (callback === undefined) return this.#flow.send(message, undefined);
    return this.#flow.send(message, () => {
      if (this.#sharedStream.isAccepted) callback();
      else this.#afterAccepted = callback;
    });
  }

  halfClose(): void {
    this.#isHalfClosed = true;
    if (this.#plain !== undefined) this.#plain.halfClose();
    else if (this.#status === undefined)
      this.#sharedStream.outbox.add(createEnvelope(this.#id, envelopeKinds.end));
  }

  startRead(): void {
    if (this.#plain === undefined) this.#flow.want();
    else this.#plain.startRead();
  }

  cancelWithStatus(code: status, details: string): void {
    if (this.#plain !== undefined) return this.#plain.cancelWithStatus(code, details);
    if (this.#status === undefined)
      this.#sharedStream.outbox.add(createEnvelope(this.#id, envelopeKinds.cancel));
    this.#status = { code, details, metadata: new Metadata() };
    this.#flow.close();
    this.#sharedStream.onEnded(this.#id);
    return runAfterMicrotasks(() => this.#passStatus());
  }

  getPeer(): string {
    if (this.#isUnsent) return this.#sharedStream.target;
    return (this.#plain ?? this.#sharedStream.outer).getPeer();
  }

  getCallNumber(): number {
    return this.#id;
  }

  /** Does nothing, because credentials are sent as metadata. */
  setCredentials(): void {}

  getAuthContext(): null {
    return null;
  }

  /**
   * Handles an envelope from the server. Unknown kinds, from a newer server version, are ignored.
   */
  receive({ kind, bytes, number, metadata }: Envelope): void {
    if (kind === envelopeKinds.refused) return this.restart();
    this.#canRestart = false;
    this.#firstMessage = undefined;
    if (kind === envelopeKinds.message) this.#flow.receive(bytes);
    else if (kind === envelopeKinds.read) this.#flow.wasRead(number);
    else if (kind === envelopeKinds.headers) {
      this.#started?.listener.onReceiveMetadata(decodeMetadata(metadata));
    } else if (kind === envelopeKinds.status) {
      this.end({ code: number, details: bytes.toString(), metadata: decodeMetadata(metadata) });
    }
    return undefined;
  }

  accepted(): void {
    const callback = this.#afterAccepted;
    this.#afterAccepted = undefined;
    callback?.();
  }

  /**
   * Retries this call on its own gRPC stream, given that the server has not started it. Fails the
   * call if a retry is impossible.
   */
  restart(): void {
    const started = this.#started;
    const plain = this.#canRestart ? this.#plainCall() : undefined;
    if (started === undefined || plain === undefined) {
      this.#isUnsent = this.#canRestart;
      const details = "Server is shutting down";
      return this.end({ code: status.UNAVAILABLE, details, metadata: new Metadata() });
    }
    this.#plain = plain;
    this.#sharedStream.onEnded(this.#id);
    plain.start(started.metadata, started.listener);
    if (this.#flow.isWanted) plain.startRead();
    if (this.#firstMessage !== undefined) this.#sendAgain(plain, this.#firstMessage);
    return this.#isHalfClosed ? plain.halfClose() : undefined;
  }

  #plainCall(): GrpcCallStream | undefined {
    try {
      return this.#sharedStream.plainCall(this.#path);
    } catch {
      // No call can be created, because the channel has been closed.
      return undefined;
    }
  }

  #sendAgain(plain: GrpcCallStream, message: Buffer): void {
    this.#firstMessage = undefined;
    const callback = (): void => {
      this.#flow.wasRead(Infinity);
      this.accepted();
    };
    plain.sendMessageWithContext({ callback }, message);
  }

  /** Ends the call. The listener receives the status after all buffered messages. */
  end(received: StatusObject): void {
    this.#status = received;
    this.#sharedStream.onEnded(this.#id);
    this.#flow.receiveEnd();
  }

  onMessage(message: Buffer): void {
    this.#hasMessages = true;
    this.#started?.listener.onReceiveMessage(message);
  }

  onEnd(): void {
    // Defer a failure by one tick, or the stream would emit it ahead of its buffered messages.
    if (this.#hasMessages && this.#status?.code !== status.OK)
      runOnNextLoopTick(() => this.#passStatus());
    else this.#passStatus();
  }

  #passStatus(): void {
    if (this.#hasEnded || this.#status === undefined) return;
    this.#hasEnded = true;
    this.#started?.listener.onReceiveStatus(this.#status);
  }
}

/** A cache of encoded paths. Its size is bounded by the number of rpcs. */
const paths = new Map<string, Buffer>();

function pathBytes(path: string): Buffer {
  let bytes = paths.get(path);
  if (bytes === undefined) paths.set(path, (bytes = Buffer.from(path)));
  return bytes;
}
