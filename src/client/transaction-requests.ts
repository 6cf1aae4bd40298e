/** Turns the calls on `tx` into requests of DataService.Transact. */
import { stringifyIfNumber, stringifyNumberValues } from "../base/number-text.ts";
import { tryOrUndefined } from "../base/or-undefined.ts";
import { checkBatchEventCount } from "../engine/events/batch-splitting.ts";
import type { AnyEventInput } from "../engine/events/events-api.ts";
import type { DeliveryRef } from "../engine/events/events-scope-api.ts";
import { ackOutcome } from "../engine/events/nack-options.ts";
import { checkRunCommand } from "../engine/events/run-request-shapes.ts";
import { withCallerTrace } from "../engine/events/run-trace.ts";
import type { RemoteTransactionEvents } from "../engine/library/async-transaction-api.ts";
import type { UncheckedTransactionApi } from "../engine/library/async-transaction.ts";
import { wallTime } from "../ports/machine-time.ts";
import { encodeDataValue } from "../protocols/grpc/messages/data-values.ts";
import type { DataValue } from "../protocols/grpc/messages/data-values.ts";
import type { DataValueMessage } from "../protocols/grpc/messages/messages.ts";
import { encodePublish, eventValidationError, metaWithTraceContext } from "./encode-publish.ts";
import { USER_DEFAULT_NAMESPACE, createRemoteKeysAndZMapApis } from "./remote-data.ts";
import { createTransactionDocumentSource } from "./remote-documents.ts";
import { deliveryEndedBy, explainOlderServer } from "./remote-runs.ts";

/** The DataRequest message of the proto file. */
export interface TransactionRequest {
  readonly operation: string;
  readonly namespace: string;
  readonly arguments: readonly DataValueMessage[];
  /** Marks an event operation that has a result. It is not sent. */
  readonly hasResult?: boolean;
}

/** `isChecked` marks an event operation whose arguments the server is certain to accept. */
export type SendRequest = (
  request: TransactionRequest,
  isChecked?: boolean,
) => Promise<DataValueMessage>;

type AskForReply = (operation: string, args: readonly DataValue[]) => Promise<DataValueMessage>;

type ChangeEvents = (
  operation: string,
  args: readonly DataValue[],
  isChecked?: boolean,
) => Promise<void>;

export function requestOf(
  operation: string,
  args: readonly DataValue[] = [],
  namespace = "",
): TransactionRequest {
  return { operation, namespace, arguments: args.map(encodeDataValue) };
}

/**
 * Builds a transaction's operations, which send their requests through `ask`. The ids of acked or
 * nacked deliveries are appended to `answered`.
 */
export function createRemoteTransactionApi(
  ask: SendRequest,
  answered: string[],
  now: number,
): UncheckedTransactionApi {
  const calls = {
    call: async <Answer>(_service: string, _name: string, request: object = {}) => {
      return (await ask(request as TransactionRequest)) as Answer;
    },
  };
  return {
    now,
    events: (namespace = USER_DEFAULT_NAMESPACE) => {
      const change: ChangeEvents = async (operation, args, isChecked) => {
        await ask(requestOf(`events.${operation}`, args, namespace), isChecked);
      };
      const askForReply: AskForReply = (operation, args) => {
        return ask({ ...requestOf(`events.${operation}`, args, namespace), hasResult: true });
      };
      return eventsOver(change, askForReply, answered);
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
  change: ChangeEvents,
  askForReply: AskForReply,
  answered: string[],
): RemoteTransactionEvents {
  const answer = async (
    operation: string,
    [delivery, ...args]: readonly [DeliveryRef, ...DataValue[]],
    isChecked = false,
  ): Promise<void> => {
    const id = typeof delivery === "string" ? delivery : delivery.deliveryId;
    await change(operation, [id, ...args], isChecked);
    answered.push(id);
  };
  return {
    publish: async (event, options = {}) => {
      const isChecked = eventValidationError(event, wallTime()) === undefined;
      // Pass a dummy current time. The server, which has the clock, detects times given in seconds.
      const refusal = isChecked ? undefined : eventValidationError(event, 1);
      if (refusal !== undefined) throw refusal;
      const { topic, id, at, priority } = event;
      const payload = stringifyIfNumber(event.payload);
      const delay = at === undefined ? { in: event.in ?? 0 } : {};
      const safely = options.replace === "unless-running" && { replace: true, unlessRunning: true };
      const how = { ...options, ...safely, priority, ...delay };
      const meta = metaWithTraceContext(event);
      await change("publish", [topic, id, at, payload, how, tagsOf({ meta })], isChecked);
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
    ack: (delivery, options) => {
      const isChecked = tryOrUndefined(() => ackOutcome(options)) !== undefined;
      return answer("ack", [delivery, options?.result], isChecked);
    },
    nack: (delivery, error, options = {}) => answer("nack", [delivery, error, { ...options }]),
    postpone: (delivery, delayMs) => answer("postpone", [delivery, delayMs]),
    changeRun: async (command) => {
      checkRunCommand(command);
      const args = [JSON.stringify(withCallerTrace(command))];
      if (command.wantsReply === true)
        return (await askForReply("changeRun", args).catch(explainOlderServer)).boolean === true;
      const ended = deliveryEndedBy(command);
      await change("changeRun", args, true).catch(explainOlderServer);
      if (ended !== undefined) answered.push(ended);
      return undefined;
    },
  };
}
