/**
 * The Ack stream of a connection, which all its subscriptions share. Acknowledgements are
 * pipelined: they are sent at once and answered in order.
 *
 *   closed ──settle()──▶ open ──(stream ends)──▶ closed; what was not answered is rejected
 */
import type { Client, ClientDuplexStream, ServiceError } from "@grpc/grpc-js";
import { CronosError } from "../base/errors.ts";
import { bytesField, varintField } from "../base/protobuf.ts";
import { errorOfStatus, isErrorCode } from "../protocols/grpc/messages/grpc-status.ts";
import type { AckResponse } from "../protocols/grpc/messages/messages.ts";
import { messageDefinition } from "../protocols/grpc/messages/proto-file.ts";
import { channelOf } from "./envelope-channel.ts";
import type { RemoteCalls } from "./remote-calls.ts";
import { isNotLeading } from "./retries.ts";

/** AckRequest.success; AckResponse.success, which a good answer begins with. */
const requestSuccess = varintField(3, 1);
const answerSuccess = varintField(1, 1);

/** The answer to a delivery. */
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
  /** Extends the time to acknowledge, in ms; 0: by the topic's ack timeout. */
  | { readonly extendMs: number };

interface Unanswered {
  resolve(): void;
  reject(error: CronosError): void;
}

/** A stream for the usual connection, and one for each connection to the shard of a topic. */
export class AckStreams {
  readonly #calls: RemoteCalls;
  readonly #streams = new Map<Client | undefined, RemoteAcks>();

  constructor(calls: RemoteCalls) {
    this.#calls = calls;
  }

  /** `calls` has the namespace of the topic. */
  of(calls: RemoteCalls, topic: string): Pick<RemoteAcks, "send"> {
    return { send: (id, message) => this.#to(calls.ownerOf(topic)).send(id, message) };
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.#streams.values(), (each) => each.close()));
  }

  #to(owner: Client | undefined): RemoteAcks {
    const known = this.#streams.get(owner);
    if (known !== undefined) return known;
    for (const [client, acks] of this.#streams) {
      if (client === undefined || channelOf(client).isReady) continue;
      void acks.close();
      this.#streams.delete(client);
    }
    const acks = new RemoteAcks(this.#calls, owner);
    this.#streams.set(owner, acks);
    return acks;
  }
}

export class RemoteAcks {
  readonly #calls: RemoteCalls;
  readonly #owner: Client | undefined;
  #stream: ClientDuplexStream<Buffer, Buffer> | undefined;
  /** In the order they were sent. */
  #unanswered = new Set<Unanswered>();

  constructor(calls: RemoteCalls, owner?: Client) {
    this.#calls = calls;
    this.#owner = owner;
  }

  /** Resolves when the server has stored it. */
  send(deliveryId: string, message: AckMessage): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#stream ??= this.#open();
      this.#unanswered.add({ resolve, reject });
      this.#stream.write(Buffer.concat([bytesField(2, deliveryId), ...fieldsOf(message)]));
    });
  }

  /** Resolves when everything that was sent is answered. */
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
    const unanswered = new Set<Unanswered>();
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
      const error = refusalIn(answer);
      if (error === undefined) return oldest.resolve();
      // What was sent meanwhile is still answered there.
      if (isNotLeading(error) && this.#stream === stream) {
        this.#stream = undefined;
        this.#calls.leave(stream);
        stream.end();
      }
      oldest.reject(error);
    });
    stream.on("error", (failure: ServiceError) => ended(errorOfStatus(failure)));
    stream.on("end", () => ended(new CronosError("UNAVAILABLE", "Acknowledge: the stream ended")));
    return stream;
  }
}

function fieldsOf(message: AckMessage): readonly Buffer[] {
  if ("extendMs" in message) return [varintField(8, message.extendMs)];
  if (message.isAck) {
    const { result } = message;
    return result === undefined ? [requestSuccess] : [requestSuccess, bytesField(10, result)];
  }
  const { error, stack, delayMs, isPostponed, isFinal } = message;
  return [
    bytesField(4, error),
    ...(delayMs === undefined ? [] : [varintField(6, delayMs)]),
    ...(isPostponed === true ? [varintField(7, 1)] : []),
    ...(stack === undefined ? [] : [bytesField(9, stack)]),
    ...(isFinal === true ? [varintField(11, 1)] : []),
    ...(message.postponesKey === true ? [varintField(12, 1)] : []),
  ];
}

/** The error in an answer, if it has one. */
function refusalIn(bytes: Buffer): CronosError | undefined {
  if (bytes.subarray(0, answerSuccess.length).equals(answerSuccess)) return undefined;
  const answer = messageDefinition("AckResponse").deserialize(bytes) as AckResponse;
  const { error_code: code, error } = answer;
  const details = code === "NOT_FOUND" ? { isSettled: !answer.not_stored } : {};
  return new CronosError(isErrorCode(code) ? code : "INTERNAL", error, { details });
}
