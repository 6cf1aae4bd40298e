/**
 * Runs one operation of a Transact call in its open transaction. The operations are defined in
 * data-operations.ts, transaction-documents.ts, transaction-events.ts and transaction-series.ts.
 */
import type { ServerDuplexStream } from "@grpc/grpc-js";
import { CronosError, isCronosError, toCronosError } from "../../../base/errors.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { beginAccessRequest } from "../../../engine/auth/exclusive-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import type { EncodedEventsApi } from "../../../engine/events/encoded-events.ts";
import { isDeferredOperation } from "../../../engine/library/atomic/bound-call.ts";
import type { LibrarySession } from "../../../engine/library/library-session.ts";
import { readUnvalidatedField } from "../../../engine/operations/operation.ts";
import { eventsOfRunOperation } from "../../../engine/operations/run-operations.ts";
import { operationsByName } from "../../../engine/operations/table.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";
import type { DataReply } from "../messages/data-replies.ts";
import { decodeDataValue } from "../messages/data-values.ts";
import type { DataValue } from "../messages/data-values.ts";
import { decodeArguments, isLargeDataRequest } from "../messages/large-requests.ts";
import type { DataRequest } from "../messages/messages.ts";
import { onlyRetriesHeader } from "../messages/transact-headers.ts";
import { enforceRequestLimits, countPublishedEvents } from "./call-limits.ts";
import { findOperation, namespaceOfRequest } from "./data-operations.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import { TransactionCursorRegistry } from "./transaction-documents.ts";
import { runEventOperation } from "./transaction-events.ts";
import { writePointsInTransaction } from "./transaction-series.ts";

export type TransactCall = ServerDuplexStream<DataRequest, DataReply>;

/** What all requests of one Transact call share. */
export interface TransactStream {
  readonly engine: GrpcEngine;
  readonly call: TransactCall;
  readonly conversation: LibrarySession;
  readonly cursors: TransactionCursorRegistry;
  readonly clock: SchedulerClock;
  readonly topicOfDelivery: EncodedEventsApi["topicOfDelivery"];
}

export interface OperationRequest {
  readonly request: DataRequest;
  readonly account: Account | undefined;
  /** The size of a request that has arrived inside another one. */
  readonly bytes?: number;
}

/** The operations that neither count toward limits nor wait for their turn at the thread. */
export const unlimitedOperations: ReadonlySet<string> = new Set([
  "begin",
  "commit",
  "rollback",
  "pin",
  "events.ack",
  "events.nack",
  "events.postpone",
]);

export async function runTransactionRequest(
  stream: TransactStream,
  given: OperationRequest,
): Promise<DataValue | void> {
  const { engine, call, conversation, cursors, topicOfDelivery, clock } = stream;
  const { request, account } = given;
  if (!conversation.isOnMetaShard) checkRunsHere(stream, request.operation);
  if (engine.limits?.isOn === true) admit(stream, given);
  const values = isLargeDataRequest(request)
    ? await runInSlices(decodeArguments(request), clock)
    : request.arguments.map((each) => decodeDataValue(each));
  const { operation } = request;
  const args = new DataCallArgumentReader(operation, values);
  const namespace = namespaceOfRequest(request, account);
  if (operation === "series.write") {
    if (account !== undefined) requireAccess(account, beginAccessRequest);
    return writePointsInTransaction(engine, { call, conversation, args });
  }
  if (operation.startsWith("events."))
    return runEventOperation(conversation, {
      account,
      namespace,
      args,
      operation,
      topicOfDelivery,
    });
  if (TransactionCursorRegistry.has(operation))
    return conversation.consistent(cursors.run({ account, namespace, args, operation }));
  const itemsMax = engine.commandItemsMax;
  const caller = { database: conversation, account, namespace, itemsMax, clock };
  const result = Promise.resolve(findOperation(operation).run(caller, values));
  return (await conversation.consistent(result)) as DataValue;
}

/** Aborts a transaction that needs the meta shard as its coordinator. The client repeats it there. */
function checkRunsHere({ engine, conversation }: TransactStream, operation: string): void {
  engine.shards?.locator?.checkCurrent();
  if (!needsMetaShard(operation)) return;
  const details = { needsMetaShard: true };
  const error = new CronosError("CONFLICT", `Call ${operation} must run on shard 0`, { details });
  conversation.transaction?.end(error);
  throw error;
}

/** The meta shard has the series index and the definitions of buckets. */
function needsMetaShard(operation: string): boolean {
  if (isDeferredOperation(operation)) return operation === "series.write";
  if (TransactionCursorRegistry.has(operation) || !operation.startsWith("bucket.")) return false;
  return findOperation(operation).operation.owner === undefined;
}

/** The fields of a response that report this error. */
export function errorFieldsOf(stream: TransactStream, thrown: unknown): Record<string, DataValue> {
  const { code, message, details } = toCronosError(thrown);
  const pins = newPinsOf(stream);
  const needsMeta = details["needsMetaShard"] === true;
  return { code, message, ...(needsMeta && { needsMetaShard: true }), ...(pins && { pins }) };
}

/** Only a client that keeps its transactions in their namespaces gets the field `pins`. */
export function newPinsOf({
  conversation,
  call,
}: TransactStream): Readonly<Record<string, number>> | undefined {
  const pins = conversation.takeNewPins();
  return pins && call.metadata.get(onlyRetriesHeader).length > 0 ? pins : undefined;
}

/**
 * Applies limits to a request. A transaction counts as one batch, so exceeding a limit aborts it.
 */
function admit(
  { call, conversation: { transaction } }: TransactStream,
  { request, bytes }: OperationRequest,
): void {
  if (unlimitedOperations.has(request.operation)) return;
  const onRun = runOperationOf(request);
  if (onRun !== undefined && operationsByName.get(`events.${onRun}`)?.isUnlimited === true) return;
  const events = publishedBy(request) + eventsOfRunOperation(onRun);
  try {
    enforceRequestLimits(call.metadata, request, { events, bytes, batch: transaction });
  } catch (error) {
    if (isCronosError(error)) transaction?.end(error);
    throw error;
  }
}

function runOperationOf({ operation, arguments: [command] }: DataRequest): string | undefined {
  if (operation !== "events.changeRun") return undefined;
  const parsed = tryOrUndefined((): unknown =>
    JSON.parse(String(command && decodeDataValue(command))),
  );
  const name = readUnvalidatedField(parsed, "operation");
  return typeof name === "string" ? name : undefined;
}

function publishedBy({ operation, arguments: args }: DataRequest): number {
  if (operation === "events.publish") return 1;
  if (operation !== "events.startBatch") return 0;
  const { bytes, text = "" } = args[1] ?? {};
  return 1 + countPublishedEvents("PublishBatch", bytes ?? Buffer.from(text));
}
