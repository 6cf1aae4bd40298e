/**
 * A call of DataService.Transact, on which each request gets one response, in order.
 *
 * A stream never reconnects. When it ends, the server rolls back its open transaction.
 */
import type { ClientDuplexStream, ServiceError } from "@grpc/grpc-js";
import { CronosError } from "../base/errors.ts";
import { Fifo } from "../base/fifo.ts";
import { wasNotRun } from "../base/outcome.ts";
import { needsOtherFormError } from "../engine/library/run-transaction.ts";
import { errorFromStatus, isErrorCode } from "../protocols/grpc/messages/grpc-status.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import { messageCodecByName } from "../protocols/grpc/messages/proto-file.ts";
import { onlyRetriesHeader } from "../protocols/grpc/messages/transact-headers.ts";
import { oversizedRequestMessage } from "./multiplexed-call.ts";
import { isNotLeaderError } from "./retries.ts";
import type { RpcClient, StreamOptions } from "./rpc-client.ts";
import type { TransactionRequest } from "./transaction-requests.ts";

/** The fields of a response: `value`, or those of an error. */
export type TransactResponse = Readonly<Record<string, DataValueMessage | undefined>>;

type PinnedIds = Map<string, DataValueMessage>;

interface Waiting {
  readonly resolve: (response: TransactResponse) => void;
  readonly reject: (error: CronosError) => void;
}

export function encodeTransactionRequest(request: TransactionRequest): Buffer {
  return messageCodecByName("DataRequest").serialize(request);
}

export class TransactionStream {
  /** The size of the largest request so far. */
  requestBytesMax = 0;
  /** Whether the stream goes to the home shard of a namespace, instead of the meta shard. */
  readonly isDirect: boolean;
  /** Whether the server has asked for the transaction to be repeated on the meta shard. */
  needsMetaShard = false;
  /** The ids of the namespaces that the transaction has used. An older server does not report them. */
  pins: PinnedIds | undefined;
  readonly #calls: RpcClient;
  readonly #stream: ClientDuplexStream<object, object>;
  readonly #waiting = new Fifo<Waiting>();
  #lost: CronosError | undefined;
  #hasResponded = false;

  constructor(calls: RpcClient, options: StreamOptions = {}) {
    this.isDirect = options.target !== undefined;
    this.#calls = calls;
    this.#stream = calls.bidiStream("DataService", "Transact", {
      ...options,
      flag: onlyRetriesHeader,
    });
    this.#stream.on("data", (response: DataValueMessage) => {
      this.#hasResponded = true;
      const fields: TransactResponse = response.fields?.values ?? {};
      const pins = fields["pins"]?.fields?.values;
      if (pins !== undefined)
        for (const [name, id] of Object.entries(pins)) (this.pins ??= new Map()).set(name, id);
      this.#waiting.shift()?.resolve(fields);
    });
    this.#stream.on("error", (failure: ServiceError) => this.#end(errorFromStatus(failure)));
    this.#stream.on("end", () => {
      this.#end(new CronosError("UNAVAILABLE", "Transaction has lost its connection"));
    });
  }

  get isLost(): boolean {
    return this.#lost !== undefined;
  }

  /** Whether the stream has ended before any of its requests could run. */
  get wasRefused(): boolean {
    if (this.#lost === undefined || this.#hasResponded) return false;
    return wasNotRun(this.#lost) || !this.#calls.wasSent(this.#stream);
  }

  /** Sends a request. Resolves with the value in the response, or rejects with its error. */
  request(request: TransactionRequest): Promise<DataValueMessage> {
    return this.send(encodeTransactionRequest(request)).then((each) => this.valueOf(each));
  }

  /** Sends an encoded request. Rejects only if there is no response. */
  send(bytes: Buffer): Promise<TransactResponse> {
    // Check the size before sending. An oversized request would end the stream, and be retried like
    // a lost connection.
    const problem = oversizedRequestMessage(bytes);
    if (problem !== undefined) return Promise.reject(new CronosError("TOO_LARGE", problem));
    if (this.#lost !== undefined) return Promise.reject(this.#lost);
    this.requestBytesMax = Math.max(this.requestBytesMax, bytes.length);
    return new Promise((resolve, reject) => {
      this.#waiting.push({ resolve, reject });
      this.#stream.write(bytes);
    });
  }

  /** Returns the value in a response, or throws its error. */
  valueOf({ code, message, value, needsMetaShard }: TransactResponse): DataValueMessage {
    if (code === undefined) return value ?? {};
    if (needsMetaShard?.boolean === true) {
      this.needsMetaShard = true;
      throw needsOtherFormError(message?.text);
    }
    const known = isErrorCode(code.text) ? code.text : "INTERNAL";
    const error = new CronosError(known, message?.text ?? "");
    if (isNotLeaderError(error)) this.#leave(error);
    throw error;
  }

  /** Keeps the next transaction in the namespaces that it has used on another stream. */
  pin(pins: PinnedIds): void {
    this.pins = pins;
    const ids = { fields: { values: Object.fromEntries(pins) } };
    // The next request reports a lost stream, and an older server only refuses this one.
    this.request({ operation: "pin", namespace: "", arguments: [ids] }).catch(() => {});
  }

  close(): void {
    this.#stream.end();
  }

  /** Abandons a server that is no longer the leader. The open transaction will not be committed. */
  #leave(error: CronosError): void {
    this.#end(error);
    this.#calls.failOver(this.#stream);
    this.close();
  }

  #end(error: CronosError): void {
    this.#lost ??= error;
    for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift()) {
      next.reject(error);
    }
  }
}
