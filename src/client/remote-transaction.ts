/**
 * Runs transactions over a gRPC stream, one at a time. The retry loop is in run-transaction.ts.
 *
 * A stream never reconnects. When it ends, the server rolls back its open transaction.
 */
import type { ClientDuplexStream, ServiceError } from "@grpc/grpc-js";
import { CronosError } from "../base/errors.ts";
import { Fifo } from "../base/fifo.ts";
import { stringifyIfNumber, stringifyNumberValues } from "../base/number-text.ts";
import { checkBatchEventCount } from "../engine/events/batch-splitting.ts";
import type { DeliveryRef } from "../engine/events/events-scope-api.ts";
import type { AnyEventInput } from "../engine/events/events-api.ts";
import type { UncheckedTransactionApi } from "../engine/library/async-transaction.ts";
import {
  createArgumentCheckedTransaction,
  transactionEndedError,
} from "../engine/library/async-transaction.ts";
import type { Clock } from "../ports/clock.ts";
import { wallTime } from "../ports/machine-time.ts";
import { encodeDataValue } from "../protocols/grpc/messages/data-values.ts";
import type { DataValue } from "../protocols/grpc/messages/data-values.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import { errorFromStatus, isErrorCode } from "../protocols/grpc/messages/grpc-status.ts";
import { findRpcMethod } from "../protocols/grpc/messages/proto-file.ts";
import { oversizedRequestMessage } from "./multiplexed-call.ts";
import { encodePublish, eventValidationError, metaWithTraceContext } from "./encode-publish.ts";
import type { RpcClient } from "./rpc-client.ts";
import { createTransactionDocumentSource } from "./remote-documents.ts";
import { USER_DEFAULT_NAMESPACE, createRemoteKeysAndZMapApis } from "./remote-data.ts";
import { isNotLeaderError } from "./retries.ts";
import { TransactionCallTracker } from "../engine/library/transaction-call-tracker.ts";
import type {
  AsyncTransactionWithoutJobs,
  RemoteTransactionEvents,
} from "../engine/library/async-transaction-api.ts";
import type {
  TransactionAttempt,
  TransactionConnection,
} from "../engine/library/run-transaction.ts";
import { checkRunCommand } from "../engine/events/run-request-shapes.ts";
import { withCallerTrace } from "../engine/events/run-trace.ts";
import { deliveryEndedBy, explainOlderServer } from "./remote-runs.ts";

interface Waiting {
  readonly resolve: (answer: DataValueMessage) => void;
  readonly reject: (error: CronosError) => void;
}

/** Called with the ids of the deliveries that a transaction has acked or nacked. */
export type OnDeliveriesAckedOrNacked = (deliveryIds: readonly string[]) => void;

export class RemoteTransactionStream implements TransactionConnection<AsyncTransactionWithoutJobs> {
  readonly #calls: RpcClient;
  readonly #stream: ClientDuplexStream<object, object>;
  readonly #onAnswered: OnDeliveriesAckedOrNacked;
  readonly #clock: Clock;
  readonly #method = findRpcMethod("DataService", "Transact");
  readonly #waiting = new Fifo<Waiting>();
  #lost: CronosError | undefined;

  constructor(calls: RpcClient, onAnswered: OnDeliveriesAckedOrNacked, clock: Clock) {
    this.#clock = clock;
    this.#calls = calls;
    this.#onAnswered = onAnswered;
    this.#stream = calls.bidiStream("DataService", "Transact");
    this.#stream.on("data", (answer: DataValueMessage) => this.#waiting.shift()?.resolve(answer));
    this.#stream.on("error", (failure: ServiceError) => this.#end(errorFromStatus(failure)));
    this.#stream.on("end", () => {
      this.#end(new CronosError("UNAVAILABLE", "Transaction has lost its connection"));
    });
  }

  get isLost(): boolean {
    return this.#lost !== undefined;
  }

  lend(): TransactionAttempt<AsyncTransactionWithoutJobs> {
    const operations = new TransactionCallTracker();
    const answered: string[] = [];
    let isOver = false;
    const ask: SendRequest = async (request) => {
      if (!isOver) return this.#request(request);
      throw transactionEndedError(request.operation);
    };
    return {
      lent: createArgumentCheckedTransaction(
        dataOver(ask, answered, this.#clock.now()),
        operations,
      ),
      allDone: () => operations.allDone(),
      end: () => void (isOver = true),
      onCommitted: () => this.#onAnswered(answered),
    };
  }

  async begin(isExclusive: boolean): Promise<void> {
    await this.#request(requestOf("begin", isExclusive ? ["exclusive"] : []));
  }

  async commit(token: string): Promise<void> {
    await this.#request(requestOf("commit", [token]));
  }

  async rollback(): Promise<boolean> {
    // If the connection is lost, the server rolls back by itself.
    if (!this.isLost) await this.#request(requestOf("rollback")).catch(() => this.close());
    return !this.isLost;
  }

  close(): void {
    this.#stream.end();
  }

  /** Sends a request. Resolves with the value in the response, or rejects with its error. */
  async #request(request: Request): Promise<DataValueMessage> {
    // Check the size before sending. An oversized request would end the stream, and be retried like
    // a lost connection.
    const bytes = this.#method.requestSerialize(request);
    const problem = oversizedRequestMessage(bytes);
    if (problem !== undefined) throw new CronosError("TOO_LARGE", problem);
    const answer = await new Promise<DataValueMessage>((resolve, reject) => {
      if (this.#lost !== undefined) {
        reject(this.#lost);
        return;
      }
      this.#waiting.push({ resolve, reject });
      this.#stream.write(bytes);
    });
    const { code, message, value } = answer.fields?.values ?? {};
    if (code === undefined) return value ?? {};
    const known = isErrorCode(code.text) ? code.text : "INTERNAL";
    const error = new CronosError(known, message?.text ?? "");
    if (isNotLeaderError(error)) this.#leave(error);
    throw error;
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

/** The DataRequest message of the proto file. */
interface Request {
  readonly operation: string;
  readonly namespace: string;
  readonly arguments: readonly DataValueMessage[];
}

type SendRequest = (request: Request) => Promise<DataValueMessage>;

function requestOf(operation: string, args: readonly DataValue[] = [], namespace = ""): Request {
  return { operation, namespace, arguments: args.map(encodeDataValue) };
}

/**
 * Builds a transaction's operations, which send their requests through `ask`. The ids of acked or
 * nacked deliveries are appended to `answered`.
 */
function dataOver(ask: SendRequest, answered: string[], now: number): UncheckedTransactionApi {
  const calls = {
    call: async <Answer>(_service: string, _name: string, request: object = {}) => {
      return (await ask(request as Request)) as Answer;
    },
  };
  return {
    now,
    events: (namespace = USER_DEFAULT_NAMESPACE) => {
      const change = async (operation: string, args: readonly DataValue[]): Promise<void> => {
        await ask(requestOf(`events.${operation}`, args, namespace));
      };
      return eventsOver(change, answered);
    },
    keys: (namespace = USER_DEFAULT_NAMESPACE) =>
      createRemoteKeysAndZMapApis(calls, namespace).keys,
    zmap: (namespace = USER_DEFAULT_NAMESPACE) =>
      createRemoteKeysAndZMapApis(calls, namespace).zmap,
    documents: (namespace = USER_DEFAULT_NAMESPACE) =>
      createTransactionDocumentSource(calls, namespace),
    writeSeries: async ({ database, lines, policy, precision }) => {
      await ask(requestOf("series.write", [database, lines, { policy, precision }]));
    },
  };
}

function tagsOf({ meta }: { readonly meta?: AnyEventInput["meta"] | undefined }): DataValue {
  return meta === undefined ? undefined : stringifyNumberValues(meta);
}

function eventsOver(
  change: (operation: string, args: readonly DataValue[]) => Promise<void>,
  answered: string[],
): RemoteTransactionEvents {
  const answer = async (
    operation: string,
    delivery: DeliveryRef,
    ...args: readonly DataValue[]
  ): Promise<void> => {
    const id = typeof delivery === "string" ? delivery : delivery.deliveryId;
    await change(operation, [id, ...args]);
    answered.push(id);
  };
  return {
    publish: async (event, options = {}) => {
      // Pass a dummy current time. The server, which has the clock, detects times given in seconds.
      const refusal = eventValidationError(event, 1);
      if (refusal !== undefined) throw refusal;
      const { topic, id, at, priority } = event;
      const payload = stringifyIfNumber(event.payload);
      const delay = at === undefined ? { in: event.in ?? 0 } : {};
      const safely = options.replace === "unless-running" && { replace: true, unlessRunning: true };
      const how = { ...options, ...safely, priority, ...delay };
      const meta = metaWithTraceContext(event);
      await change("publish", [topic, id, at, payload, how, tagsOf({ meta })]);
    },
    startBatch: async ({ id, children, join, onFailure = "continue" }) => {
      checkBatchEventCount(children.length);
      const now = wallTime();
      for (const event of [join, ...children]) {
        const refusal = eventValidationError(event, now);
        if (refusal !== undefined) throw refusal;
      }
      const encoded = [children, [join]].map((events) => encodePublish(events, { now }));
      await change("startBatch", [id, ...encoded, onFailure]);
    },
    cancel: ({ topic, prefix, meta, ids = [] }) => {
      return change("cancel", [topic, { prefix }, tagsOf({ meta }), ...ids]);
    },
    reschedule: ({ topic, prefix, meta, ids = [] }, at) => {
      return change("reschedule", [topic, { prefix, at }, tagsOf({ meta }), ...ids]);
    },
    ack: (delivery, options) => answer("ack", delivery, options?.result),
    nack: (delivery, error, options = {}) => answer("nack", delivery, error, { ...options }),
    postpone: (delivery, delayMs) => answer("postpone", delivery, delayMs),
    changeRun: async (command) => {
      checkRunCommand(command);
      const ended = deliveryEndedBy(command);
      await change("changeRun", [JSON.stringify(withCallerTrace(command))]).catch(
        explainOlderServer,
      );
      if (ended !== undefined) answered.push(ended);
    },
  };
}
