/**
 * Serves DataService.Transact, which runs transactions one after another on a stream. Each request
 * gets its response before the next one runs. Ending the stream rolls back the open transaction.
 *
 *   operation   arguments                     result
 *   begin       optionally "exclusive"        { defersEvents }
 *   commit      token, encoded request …      nothing
 *   rollback
 *   pin         namespace ids by name         nothing
 *   atomic      a whole transaction           see transaction-batches.ts
 *
 * transaction-request.ts has the other operations. The requests inside a commit run first, and if
 * one fails, the transaction is rolled back. `defersEvents` promises that no valid event operation
 * will be refused for permissions or limits, so that a client can send them in this way. Without an
 * open transaction, a commit looks up the outcome of its token.
 *
 * With several shards, the namespace of `begin` and `atomic` says where the transaction begins.
 * An error with `needsMetaShard` asks for a retry on a stream to the meta shard.
 *
 * On a stream with `onlyRetriesHeader`, a response has the field `pins` if the transaction has begun
 * to use more namespaces. Passing all of them to `pin` keeps a retry on another stream in those.
 */
import { status } from "@grpc/grpc-js";
import {
  beginAccessRequest,
  beginExclusiveAccessRequest,
} from "../../../engine/auth/exclusive-request.ts";
import { requireAccess } from "../../../engine/auth/request-auth.ts";
import type { Account } from "../../../engine/auth/user-store.ts";
import type { SchedulerClock } from "../../../ports/scheduler.ts";
import { DataCallArgumentReader } from "../messages/data-call-argument-reader.ts";
import { encodeTransactReply } from "../messages/data-replies.ts";
import type { DataReply } from "../messages/data-replies.ts";
import { decodeDataValue, encodeDataValue } from "../messages/data-values.ts";
import type { DataValue } from "../messages/data-values.ts";
import type { DataRequest } from "../messages/messages.ts";
import { onlyRetriesHeader } from "../messages/transact-headers.ts";
import { linkCallToSession, turnOfCall } from "./call-tracking.ts";
import { namespaceOfRequest } from "./data-operations.ts";
import type { GrpcEngine } from "./grpc-engine.ts";
import { failCall } from "./long-lived-call-registry.ts";
import type { LongLivedCallRegistry } from "./long-lived-call-registry.ts";
import { authenticateCaller } from "./namespace-handlers.ts";
import { commitWithRequests, runAtomicRequest } from "./transaction-batches.ts";
import { TransactionCursorRegistry } from "./transaction-documents.ts";
import {
  errorFieldsOf,
  newPinsOf,
  runTransactionRequest,
  unlimitedOperations,
} from "./transaction-request.ts";
import type { TransactCall, TransactStream } from "./transaction-request.ts";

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
    const forget = live.add((reason) =>
      stopServing(() => {
        end();
        failCall(call, { code: status.UNAVAILABLE, details: reason });
      }),
    );
    const topicOfDelivery = engine.encoded.topicOfDelivery?.bind(engine.encoded);
    const stopServing = serveRequests({
      engine,
      call,
      conversation,
      cursors,
      topicOfDelivery,
      clock,
    });
    call.once("cancelled", end);
    call.once("close", end);
  };
}

/**
 * Takes the next request as soon as the previous one is answered. Requests that have arrived
 * together are thus answered together, which resuming a paused stream would not achieve.
 *
 * Returns a function that calls `stop` for a shutdown. A commit in progress is answered first,
 * because it continues anyway, and its client could not look up the outcome on a stopped server.
 */
function serveRequests(stream: TransactStream): (stop: () => void) => void {
  const { call } = stream;
  let serving: Promise<void> | undefined;
  let isCommitting = false;
  let afterCommit: (() => void) | undefined;
  const next = (): DataRequest | null => (call.cancelled ? null : (call.read() as DataRequest));
  const serve = async (first: DataRequest): Promise<void> => {
    for (let request: DataRequest | null = first; request !== null; request = next()) {
      isCommitting = request.operation === "commit" || request.operation === "atomic";
      const answer = await respondTo(stream, request);
      isCommitting = false;
      if (!call.cancelled && !call.writableEnded) call.write(answer);
      if (afterCommit !== undefined) return afterCommit();
    }
    serving = undefined;
  };
  call.on("readable", () => {
    const first = serving === undefined ? next() : null;
    if (first !== null) serving = serve(first);
  });
  call.once("end", () => void Promise.resolve(serving).then(() => call.end()));
  return (stop) => {
    if (isCommitting) afterCommit = stop;
    else stop();
  };
}

/**
 * Runs a request and returns { value }, or { code, message } on an error. The transaction stays
 * open.
 */
async function respondTo(stream: TransactStream, request: DataRequest): Promise<DataReply> {
  const { engine, call, clock } = stream;
  const { operation } = request;
  // A client that does not await its operations sends thousands at once.
  const needsTurn = !unlimitedOperations.has(operation) && operation !== "atomic";
  const turn = needsTurn ? turnOfCall(call.metadata) : undefined;
  if (turn !== undefined) await turn;
  const isStart = operation === "begin" || operation === "atomic";
  if (isStart && call.metadata.get(onlyRetriesHeader).length === 0)
    stream.conversation.forgetNamespaces();
  try {
    if (operation === "atomic") return await runAtomicRequest(stream, request);
    const account = authenticateCaller(engine, call);
    const value = (await run(stream, request, account)) ?? undefined;
    return await encodeTransactReply(value, clock, newPinsOf(stream));
  } catch (thrown) {
    return encodeDataValue(errorFieldsOf(stream, thrown));
  }
}

function run(
  stream: TransactStream,
  request: DataRequest,
  account: Account | undefined,
): Promise<DataValue | void> {
  switch (request.operation) {
    case "begin":
      return begin(stream, request, account);
    case "rollback":
      stream.cursors.close();
      return stream.conversation.rollback();
    case "pin":
      return pin(stream, request);
    case "commit":
      return commitWithRequests(stream, request);
    default:
      return runTransactionRequest(stream, { request, account });
  }
}

async function pin({ conversation }: TransactStream, request: DataRequest): Promise<void> {
  const values = request.arguments.map((each) => decodeDataValue(each));
  conversation.pinNamespaces(new DataCallArgumentReader("pin", values).numbersByName(0));
}

async function begin(
  { engine, conversation, cursors }: TransactStream,
  request: DataRequest,
  account: Account | undefined,
): Promise<DataValue> {
  const values = request.arguments.map((each) => decodeDataValue(each));
  const isExclusive = values.length > 0;
  if (isExclusive) new DataCallArgumentReader("begin", values).word(0, ["exclusive"]);
  if (account !== undefined) {
    requireAccess(account, beginAccessRequest);
    if (isExclusive) requireAccess(account, beginExclusiveAccessRequest);
  }
  cursors.close();
  await conversation.begin(isExclusive, namespaceOfRequest(request, account));
  const isUnrestricted = account === undefined || account.access.isUnrestricted;
  return { defersEvents: isUnrestricted && engine.limits?.isOn !== true };
}
