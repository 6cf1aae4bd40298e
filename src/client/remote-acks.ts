/**
 * Manages the Ack stream that all subscriptions of a connection share. Acknowledgements are
 * pipelined: they are sent immediately, and the responses arrive in order.
 *
 *   closed ──send()──▶ open ──(stream ends)──▶ closed; requests without a response are rejected
 */
import type { Client, ClientDuplexStream, ServiceError } from "@grpc/grpc-js";
import { CronosError } from "../base/errors.ts";
import { encodeBytesField, encodeVarintField } from "../base/protobuf.ts";
import { errorFromStatus, isErrorCode } from "../protocols/grpc/messages/grpc-status.ts";
import type { AckResponse } from "../protocols/grpc/messages/messages.ts";
import { messageCodecByName } from "../protocols/grpc/messages/proto-file.ts";
import { multiplexingChannelOf } from "./multiplexing-channel.ts";
import type { RpcClient } from "./rpc-client.ts";
import { isNotLeaderError } from "./retries.ts";

/**
 * The encoded `success` fields of AckRequest and AckResponse. A successful response starts with its
 * `success` field.
 */
const requestSuccess = encodeVarintField(3, 1);
const answerSuccess = encodeVarintField(1, 1);

/** A consumer's message about a delivery: an ack, a nack or a lease extension. */
export type AckMessage =
  | { readonly isAck: true; readonly result?: string }
  | {
      readonly isAck: false;
      readonly error: string;
      readonly stack?: string;
      readonly delayMs?: number;
      readonly isPostponed?: boolean;
      readonly postponesKey?: boolean;
      readonly isFinal?: boolean;
    }
  /** Extends the lease by this many milliseconds, or by the topic's ack timeout if 0. */
  | { readonly extendMs: number };

interface PendingAck {
  resolve(): void;
  reject(error: CronosError): void;
}

/** Keeps one Ack stream for the main connection, and one for each direct connection to a shard. */
export class AckStreamPool {
  readonly #calls: RpcClient;
  readonly #streams = new Map<Client | undefined, AckStream>();

  constructor(calls: RpcClient) {
    this.#calls = calls;
  }

  /** Returns the sender for the acknowledgements of a topic in the namespace of `calls`. */
  forTopic(calls: RpcClient, topic: string): Pick<AckStream, "send"> {
    return { send: (id, message) => this.#streamFor(calls.ownerOf(topic)).send(id, message) };
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.#streams.values(), (each) => each.close()));
  }

  #streamFor(owner: Client | undefined): AckStream {
    const known = this.#streams.get(owner);
    if (known !== undefined) return known;
    for (const [client, acks] of this.#streams) {
      if (client === undefined || multiplexingChannelOf(client).isReady) continue;
      void acks.close();
      this.#streams.delete(client);
    }
    const acks = new AckStream(this.#calls, owner);
    this.#streams.set(owner, acks);
    return acks;
  }
}

export class AckStream {
  readonly #calls: RpcClient;
  readonly #owner: Client | undefined;
  #stream: ClientDuplexStream<Buffer, Buffer> | undefined;
  /** The requests that await a response, in the order in which they were sent. */
  #unanswered = new Set<PendingAck>();

  constructor(calls: RpcClient, owner?: Client) {
    this.#calls = calls;
    this.#owner = owner;
  }

  /** Sends a message about a delivery, and resolves when the server has stored it. */
  send(deliveryId: string, message: AckMessage): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#stream ??= this.#open();
      this.#unanswered.add({ resolve, reject });
      this.#stream.write(Buffer.concat([encodeBytesField(2, deliveryId), ...fieldsOf(message)]));
    });
  }

  /** Ends the stream, and resolves when all outstanding responses have arrived. */
  async close(): Promise<void> {
    const stream = this.#stream;
    if (stream === undefined) return;
    await new Promise<void>((resolve) => {
      stream.once("close", resolve);
      stream.once("end", resolve);
      stream.once("error", () => resolve());
      stream.end();
    });
  }

  #open(): ClientDuplexStream<Buffer, Buffer> {
    const stream = this.#calls.stream("EventService", "Ack", this.#owner);
    const unanswered = new Set<PendingAck>();
    this.#unanswered = unanswered;
    const ended = (error: CronosError): void => {
      if (this.#stream === stream) this.#stream = undefined;
      for (const each of unanswered) each.reject(error);
      unanswered.clear();
    };
    stream.on("data", (answer: Buffer) => {
      const [oldest] = unanswered;
      if (oldest === undefined) return;
      unanswered.delete(oldest);
      const error = errorInResponse(answer);
      if (error === undefined) return oldest.resolve();
      // Fail over for new requests. Requests in flight still get their responses on the old stream.
      if (isNotLeaderError(error) && this.#stream === stream) {
        this.#stream = undefined;
        this.#calls.failOver(stream);
        stream.end();
      }
      oldest.reject(error);
    });
    stream.on("error", (failure: ServiceError) => ended(errorFromStatus(failure)));
    stream.on("end", () => ended(new CronosError("UNAVAILABLE", "Acknowledge: the stream ended")));
    return stream;
  }
}

function fieldsOf(message: AckMessage): readonly Buffer[] {
  if ("extendMs" in message) return [encodeVarintField(8, message.extendMs)];
  if (message.isAck) {
    const { result } = message;
    return result === undefined ? [requestSuccess] : [requestSuccess, encodeBytesField(10, result)];
  }
  const { error, stack, delayMs, isPostponed, isFinal } = message;
  return [
    encodeBytesField(4, error),
    ...(delayMs === undefined ? [] : [encodeVarintField(6, delayMs)]),
    ...(isPostponed === true ? [encodeVarintField(7, 1)] : []),
    ...(stack === undefined ? [] : [encodeBytesField(9, stack)]),
    ...(isFinal === true ? [encodeVarintField(11, 1)] : []),
    ...(message.postponesKey === true ? [encodeVarintField(12, 1)] : []),
  ];
}

/** Returns the error in an encoded AckResponse, or undefined on success. */
function errorInResponse(bytes: Buffer): CronosError | undefined {
  if (bytes.subarray(0, answerSuccess.length).equals(answerSuccess)) return undefined;
  const answer = messageCodecByName("AckResponse").deserialize(bytes) as AckResponse;
  const { error_code: code, error } = answer;
  const details = code === "NOT_FOUND" ? { isSettled: !answer.not_stored } : {};
  return new CronosError(isErrorCode(code) ? code : "INTERNAL", error, { details });
}
