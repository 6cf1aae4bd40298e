/**
 * Makes a unary call directly on the channel. The gRPC library's client would add an event emitter,
 * interceptors and a stack trace to each call, which together cost more than an enveloped call
 * itself.
 */
import { status } from "@grpc/grpc-js";
import type { Metadata, StatusObject } from "@grpc/grpc-js";
import { toCronosError } from "../base/errors.ts";
import type { RpcMethod } from "../protocols/grpc/messages/proto-file.ts";
import type { MultiplexingChannel } from "./multiplexing-channel.ts";

export interface UnaryRequest {
  readonly method: RpcMethod;
  /** The request message, or a Buffer if it is already encoded. */
  readonly request: object;
  readonly metadata: Metadata;
  readonly signal: AbortSignal | undefined;
}

/** The result of one attempt at a call. */
export type CallOutcome =
  | { readonly answer: object }
  | { readonly failure: StatusObject; readonly wasSent: boolean };

export function attemptUnaryCall(
  channel: MultiplexingChannel,
  unaryRequest: UnaryRequest,
): Promise<CallOutcome> {
  const { method, request, metadata, signal } = unaryRequest;
  const bytes = Buffer.isBuffer(request) ? request : method.requestSerialize(request);
  const call = channel.createCall(method.path);
  const abort = (): void => call.cancelWithStatus(status.CANCELLED, "Cancelled on client");
  signal?.addEventListener("abort", abort, { once: true });
  return new Promise((resolve) => {
    let answer: Buffer | undefined;
    call.start(metadata, {
      onReceiveMetadata: () => {},
      onReceiveMessage: (message: Buffer) => (answer = message),
      onReceiveStatus: (ended) => {
        signal?.removeEventListener("abort", abort);
        if (ended.code === status.OK) return resolve(decoded(method, answer, ended));
        // Until a call is sent, gRPC reports the channel's target as the peer.
        return resolve({ failure: ended, wasSent: call.getPeer() !== channel.getTarget() });
      },
    });
    call.startRead();
    call.sendMessageWithContext({}, bytes);
    call.halfClose();
  });
}

function decoded(method: RpcMethod, answer: Buffer | undefined, ended: StatusObject): CallOutcome {
  let details = "No message received";
  try {
    if (answer !== undefined) return { answer: method.responseDeserialize(answer) };
  } catch (error) {
    details = `Response message parsing error: ${toCronosError(error).message}`;
  }
  return { failure: { ...ended, code: status.INTERNAL, details }, wasSent: true };
}
