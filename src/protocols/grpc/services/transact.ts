/**
 * Serves DataService.Transact, which runs interactive transactions one after another on a stream.
 * Each request gets its response before the next is read. Ending the stream rolls back the open
 * transaction.
 *
 * Besides begin, commit (with a token) and rollback, the operations are defined in
 * data-operations.ts, transaction-documents.ts, transaction-events.ts and transaction-series.ts.
 */
import type { ServerDuplexStream } from "@grpc/grpc-js";
import { status } from "@grpc/grpc-js";
import { isCronosError, toCronosError } from "../../../base/errors.ts";
import { keyFromBytes } from "../../../base/key.ts";
import {
  beginAccessRequest,
  beginExclusiveAccessRequest,
} from "../../../engine/auth/exclusive-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import type { LibrarySession } from "../../../engine/library/library-session.ts";
import type { EncodedEventsApi } from "../../../engine/events/encoded-events.ts";
import { bytesOf } from "../../../engine/keys/zmap-scope.ts";
import { checkCommitToken } from "../../../models/commits/commit-tokens.ts";
import { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";
import { enforceRequestLimits, countPublishedEvents } from "./call-limits.ts";
import { findOperation, namespaceOfRequest } from "./data-operations.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import { encodeTransactReply } from "../messages/data-replies.ts";
import type { DataReply } from "../messages/data-replies.ts";
import { decodeDataValue, encodeDataValue } from "../messages/data-values.ts";
import type { DataValue } from "../messages/data-values.ts";
import { decodeArguments, isLargeDataRequest } from "../messages/large-requests.ts";
import type { DataRequest } from "../messages/messages.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import { failCall } from "./long-lived-call-registry.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import { authenticateCaller } from "./namespace-handlers.ts";
import { linkCallToSession, turnOfCall } from "./call-tracking.ts";
import { TransactionCursorRegistry } from "./transaction-documents.ts";
import { runEventOperation } from "./transaction-events.ts";
import { writePointsInTransaction } from "./transaction-series.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { eventsOfRunOperation } from "../../../engine/operations/run-operations.ts";
import { readUnvalidatedField } from "../../../engine/operations/operation.ts";
import { operationsByName } from "../../../engine/operations/table.ts";

type TransactCall = ServerDuplexStream<DataRequest, DataReply>;

/** The operations that neither count toward limits nor wait for their turn at the thread. */
const unlimited: ReadonlySet<string> = new Set([
  "begin",
  "commit",
  "rollback",
  "events.ack",
  "events.nack",
  "events.postpone",
]);

export function transactHandler(
  engine: GrpcEngine,
  live: LongLivedCallRegistry,
  clock: SchedulerClock,
): (call: TransactCall) => void {
  return (call) => {
    if (live.draining) {
      failCall(call, { code: status.UNAVAILABLE, details: "Server is shutting down" });
      return;
    }
    const conversation = engine.converse?.();
    if (conversation === undefined) {
      failCall(call, { code: status.UNIMPLEMENTED, details: "This server has no transactions" });
      return;
    }
    linkCallToSession(call.metadata, conversation);
    const cursors = new TransactionCursorRegistry(conversation);
    const end = (): void => {
      forget();
      cursors.close();
      conversation.close();
    };
    const forget = live.add((reason) => {
      end();
      failCall(call, { code: status.UNAVAILABLE, details: reason });
    });
    const topicOfDelivery = engine.encoded.topicOfDelivery?.bind(engine.encoded);
    let last = Promise.resolve();
    call.on("data", (request: DataRequest) => {
      call.pause();
      const step = { call, conversation, cursors, request, topicOfDelivery, clock };
      last = respondTo(engine, step).then((answer) => {
        if (!call.cancelled && !call.writableEnded) call.write(answer);
        call.resume();
      });
    });
    call.once("end", () => void last.then(() => call.end()));
    call.once("cancelled", end);
    call.once("close", end);
  };
}

interface Step {
  readonly call: TransactCall;
  readonly conversation: LibrarySession;
  readonly cursors: TransactionCursorRegistry;
  readonly request: DataRequest;
  readonly clock: SchedulerClock;
  readonly topicOfDelivery: EncodedEventsApi["topicOfDelivery"];
}

/**
 * Runs a request and returns { value }, or { code, message } on an error. The transaction stays
 * open.
 */
async function respondTo(engine: GrpcEngine, step: Step): Promise<DataReply> {
  // A client that does not await its operations sends thousands at once.
  const turn = unlimited.has(step.request.operation) ? undefined : turnOfCall(step.call.metadata);
  if (turn !== undefined) await turn;
  try {
    const account = authenticateCaller(engine, step.call);
    if (engine.limits?.isOn === true) admit(step);
    return await encodeTransactReply((await run(engine, step, account)) ?? undefined, step.clock);
  } catch (thrown) {
    const { code, message } = toCronosError(thrown);
    return encodeDataValue({ code, message });
  }
}

/**
 * Applies limits to a request. A transaction counts as one batch, so exceeding a limit aborts it.
 */
function admit({ call, conversation: { transaction }, request }: Step): void {
  if (unlimited.has(request.operation)) return;
  const onRun = runOperationOf(request);
  if (onRun !== undefined && operationsByName.get(`events.${onRun}`)?.isUnlimited === true) return;
  const events = publishedBy(request) + eventsOfRunOperation(onRun);
  try {
    enforceRequestLimits(call.metadata, request, { events, batch: transaction });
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

async function run(
  engine: GrpcEngine,
  { call, conversation, cursors, request, topicOfDelivery, clock }: Step,
  account: Account | undefined,
): Promise<DataValue | void> {
  const values = isLargeDataRequest(request)
    ? await runInSlices(decodeArguments(request), clock)
    : request.arguments.map((each) => decodeDataValue(each));
  const args = new DataCallArgumentReader(request.operation, values);
  const namespace = namespaceOfRequest(request, account);
  switch (request.operation) {
    case "begin":
      if (values.length > 0) args.word(0, ["exclusive"]);
      if (account !== undefined) {
        requireAccess(account, beginAccessRequest);
        if (values.length > 0) requireAccess(account, beginExclusiveAccessRequest);
      }
      cursors.close();
      return conversation.begin(values.length > 0);
    case "rollback":
      cursors.close();
      return conversation.rollback();
    case "commit": {
      const token = keyFromBytes(bytesOf(args.bytes(0)));
      checkCommitToken(token);
      cursors.close();
      return conversation.commit(token);
    }
    case "series.write":
      if (account !== undefined) requireAccess(account, beginAccessRequest);
      return writePointsInTransaction(engine, { call, conversation, args });
    default:
  }
  if (request.operation.startsWith("events.")) {
    return runEventOperation(conversation, {
      account,
      namespace,
      args,
      operation: request.operation,
      topicOfDelivery,
    });
  }
  if (TransactionCursorRegistry.has(request.operation)) {
    return cursors.run({ account, namespace, args, operation: request.operation });
  }
  const operation = findOperation(request.operation);
  const itemsMax = engine.commandItemsMax;
  const caller = { database: conversation, account, namespace, itemsMax, clock };
  return (await operation.run(caller, values)) as DataValue;
}
