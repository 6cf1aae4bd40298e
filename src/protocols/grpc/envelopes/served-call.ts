/**
 * Presents an enveloped call through the interface that the gRPC library gives to interceptors.
 * Logins, limits, pauses, metrics and traces therefore treat it like any other call.
 */
import { status } from "@grpc/grpc-js";
import type { Metadata, ServerInterceptor, ServerMethodDefinition } from "@grpc/grpc-js";
import { CronosError } from "../../../base/errors.ts";
import { runAfterMicrotasks } from "../../../ports/machine-time.ts";
import { CallFlowControl } from "./call-flow.ts";
import { encodeMetadata, createEnvelope, envelopeKinds, noBytes } from "./envelope.ts";
import type { Envelope } from "./envelope.ts";
import type { EnvelopeOutbox } from "./outbox.ts";

/** The call interface that interceptors take and return. */
export type InterceptedCall = Parameters<ServerInterceptor>[1];
export type SentStatus = Parameters<InterceptedCall["sendStatus"]>[0];
export type AnyMethodDefinition = ServerMethodDefinition<unknown, unknown>;
type Listener = Parameters<InterceptedCall["start"]>[0];

/** What carries an exchange: the Exchange call with its messages as bytes, or a plain socket. */
export type OuterCall = Pick<
  InterceptedCall,
  | "start"
  | "startRead"
  | "sendMetadata"
  | "sendMessage"
  | "sendStatus"
  | "getPeer"
  | "getConnectionInfo"
>;

/** The exchange (a stream shared by many calls) that carries a call. */
export interface ParentMultiplexedStream {
  readonly outbox: Pick<EnvelopeOutbox, "add">;
  readonly outer: OuterCall;
  readonly peer: string;
  onReplied(call: number): void;
  onEnded(call: number): void;
}

export function createStatusEnvelope(
  call: number,
  { code, details, metadata }: SentStatus,
): Envelope {
  const bytes = code === status.OK ? noBytes : Buffer.from(details);
  return createEnvelope(call, envelopeKinds.status, {
    number: code,
    bytes,
    metadata: encodeMetadata(metadata),
  });
}

export class EnvelopedServerCall implements InterceptedCall {
  readonly #id: number;
  readonly #carrier: ParentMultiplexedStream;
  readonly #method: AnyMethodDefinition;
  readonly #metadata: Metadata;
  readonly #flow: CallFlowControl;
  #listener: Listener | undefined;
  /** Whether the client has half-closed the call and the listener has not been notified yet. */
  #isEndDue = false;
  #hasSentHeaders = false;
  #isOver = false;

  constructor(
    id: number,
    carrier: ParentMultiplexedStream,
    opened: { readonly method: AnyMethodDefinition; readonly metadata: Metadata },
  ) {
    this.#id = id;
    this.#carrier = carrier;
    this.#method = opened.method;
    this.#metadata = opened.metadata;
    this.#flow = new CallFlowControl(id, carrier.outbox, this);
  }

  get path(): string {
    return this.#method.path;
  }

  /**
   * Handles an envelope from the client. Unknown kinds, from a newer client version, are ignored.
   */
  receive({ kind, bytes, number }: Envelope): void {
    if (kind === envelopeKinds.end) this.#flow.receiveEnd();
    else if (kind === envelopeKinds.read) this.#flow.wasRead(number);
    else if (kind === envelopeKinds.cancel) this.cancel();
    else if (kind === envelopeKinds.message && !this.#flow.receive(bytes)) {
      const details = "A message was sent beyond the window of the call, or after its end";
      this.sendStatus({ code: status.INVALID_ARGUMENT, details });
    }
  }

  /**
   * Ends the call without a status. As in the gRPC library, onCancel() runs however a call ends.
   */
  cancel(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#flow.close();
    runAfterMicrotasks(() => this.#listener?.onCancel());
    this.#carrier.onEnded(this.#id);
  }

  onMessage(bytes: Buffer): void {
    let request: unknown;
    try {
      request = this.#method.requestDeserialize(bytes);
    } catch {
      this.sendStatus({ code: status.INTERNAL, details: "Error deserializing request" });
      return;
    }
    this.#listener?.onReceiveMessage(request);
  }

  onEnd(): void {
    // Report the half-close only once the listener asks for more, so that it cannot overtake a
    // message that an interceptor is delaying.
    if (this.#flow.isWanted) this.#listener?.onReceiveHalfClose();
    else this.#isEndDue = true;
  }

  start(listener: Listener): void {
    this.#listener = listener;
    listener.onReceiveMetadata(this.#metadata);
  }

  startRead(): void {
    if (this.#isOver) return;
    if (!this.#isEndDue) return this.#flow.want();
    this.#isEndDue = false;
    this.#listener?.onReceiveHalfClose();
  }

  sendMetadata(metadata: Metadata): void {
    if (this.#isOver || this.#hasSentHeaders) return;
    this.#hasSentHeaders = true;
    const lines = encodeMetadata(metadata);
    if (lines.length === 0 && !this.#method.responseStream) return;
    this.#carrier.outbox.add(createEnvelope(this.#id, envelopeKinds.headers, { metadata: lines }));
  }

  sendMessage(message: unknown, onWritable: () => void): void {
    if (this.#isOver) return;
    let bytes: Buffer;
    try {
      bytes = this.#method.responseSerialize(message);
    } catch {
      this.sendStatus({ code: status.INTERNAL, details: "Error serializing response" });
      return;
    }
    this.#flow.send(bytes, onWritable);
    this.#carrier.onReplied(this.#id);
  }

  sendStatus(sent: SentStatus): void {
    if (this.#isOver) return;
    this.#carrier.outbox.add(createStatusEnvelope(this.#id, sent));
    this.cancel();
  }

  getPeer(): string {
    return this.#carrier.peer;
  }

  getConnectionInfo(): ReturnType<InterceptedCall["getConnectionInfo"]> {
    return this.#carrier.outer.getConnectionInfo();
  }

  /** An envelope has no deadline, host, authentication context or load report. */
  getDeadline(): number {
    return Infinity;
  }

  getHost(): string {
    return "";
  }

  getAuthContext(): ReturnType<InterceptedCall["getAuthContext"]> {
    return {};
  }

  getMetricsRecorder(): never {
    throw new CronosError("INTERNAL", "A call in an exchange cannot report load metrics");
  }
}
