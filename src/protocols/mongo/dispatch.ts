/**
 * Runs the command in a message and builds its reply. Every command goes through these steps:
 *
 *   lookup ─ authentication ─ argument names ─ transaction or retryable write ─ permissions ─
 *   limits ─ backpressure ─ execution
 */
import { CronosError, isCronosError } from "../../base/errors.ts";
import { readDocument } from "../../bson/read.ts";

import { encodeDocument } from "../../bson/write.ts";
import type { MaybePromise } from "../../engine/documents/documents-api.ts";
import { changeStreamScope } from "../../engine/operations/pipeline-resources.ts";
import type { SessionCallContext } from "../../engine/sessions/call-context.ts";
import type { Session } from "../../engine/sessions/session.ts";
import { mqlError } from "../../mql/mql-error.ts";
import { andThen } from "../../engine/documents/maybe-promise.ts";
import { popOldestMissedChangeTime } from "../../engine/documents/missed-remote-changes.ts";
import { checkAccess, resolveCommandOperations, includesWrite } from "./access.ts";
import { enforceCommandLimits } from "./enforce-command-limits.ts";
import { checkInternalCollections } from "./internal-collections.ts";
import type { MongoClient } from "./client.ts";
import type { CommandCall, CommandLookup, MongoCommand } from "./command.ts";
import type { InjectedFailure, RetryableWriteSummary } from "./fail-points.ts";
import type { MongoServer } from "./mongo-server.ts";
import { MongoCommandRelay, commandRelayOfServer } from "./relay.ts";
import { repeatableCommands } from "./repeatable-read.ts";
import { encodeReply, appendReplyField } from "./request/reply.ts";
import type { CommandReply } from "./request/reply.ts";
import { targetCollectionName, CommandArguments } from "./request/arguments.ts";
import { checkReadAndWriteConcerns, writeConcernError } from "./request/concerns.ts";
import {
  asNodeUnavailable,
  errorReply,
  isInternalError,
  errorLabelsOf,
  toChangeStreamError,
  conflictToSnapshotTooOld,
} from "./request/failure.ts";
import type { ErrorLabelContext } from "./request/failure.ts";
import { checkDatabaseName } from "./request/names.ts";
import { checkStableApi } from "./request/stable-api.ts";
import type { ClientSession } from "./sessions/client-session.ts";
import { sessionIdOf, readTransactionNumber } from "./sessions/session-id.ts";
import type { RequestMessage } from "./wire/message.ts";

/** An encoded reply, which may have to wait for durability before it is sent. */
export interface PendingReply {
  readonly document: Buffer;
  /** Resolves when the data that the reply reports is durable. Undefined if it already is. */
  readonly settled: Promise<void> | undefined;
  /** Builds the error reply to send instead if `settled` rejects. */
  readonly instead: (error: unknown) => Buffer;
  /** Whether a fail point requires closing the connection without a reply. */
  readonly isCut?: boolean | undefined;
  /** Whether the reply may be dropped and the command run again. See repeatable-read.ts. */
  readonly isRepeatable?: boolean | undefined;
}

/** Runs a command. It never throws; errors become error replies. */
export function dispatchMongoCommand(
  client: MongoClient,
  message: RequestMessage,
  commands: CommandLookup,
): MaybePromise<PendingReply> {
  let scope: ErrorLabelContext = {};
  const fail = (error: unknown): PendingReply => {
    if (isInternalError(error)) client.server.onFault(error, client.lastCommand);
    return { document: failed(error), settled: client.session.settled(), instead: failed };
  };
  const failed = (error: unknown): Buffer => {
    const isDown = client.isRefused || client.server.topology.state === "other";
    const reported = isDown ? asNodeUnavailable(error) : error;
    return encodeReply(errorReply(reported, scope), client.server.time.fields());
  };
  try {
    const args = new CommandArguments(message);
    const command = commandFor(client, { message, args, commands });
    scope = errorContextOf(args);
    if (client.isRefused) {
      const error = new CronosError("UNAVAILABLE", "This node is changing its role: try again");
      throw resumable(error, args);
    }
    const unboundCall = { client, args, commands };
    const relay = commandRelayOfServer(client.server);
    const relayed = relay?.forwardIfRemote(unboundCall, command, message);
    if (relayed !== undefined) {
      return relayed.then(
        (document) => ({ document, settled: undefined, instead: failed }),
        (error: unknown) => fail(resumable(error, args)),
      );
    }
    const done = begin(unboundCall, relay?.withRemoteDefinitions(command, message) ?? command);
    const reply = andThen(done, ({ document, context, isCut, isRepeatable }) => {
      return { document, settled: context.settled(), instead: failed, isCut, isRepeatable };
    });
    return reply instanceof Promise ? reply.catch(fail) : reply;
  } catch (error) {
    return fail(error);
  }
}

/** Exchanges commands with the other processes that serve the same port, if there are any. */
export function startInterProcessRelay(server: MongoServer, commands: CommandLookup): void {
  if (server.relayLink === undefined) return;
  void new MongoCommandRelay(server, server.relayLink, async (client, message) => {
    const { document, settled, instead } = await dispatchMongoCommand(client, message, commands);
    const answer = settled?.then(() => document, instead) ?? document;
    return message.wantsAnswer ? answer : document;
  });
}

/** Labels a getMore error as resumable, because the unreachable cursor may be a change stream. */
function resumable(error: unknown, args: CommandArguments): unknown {
  return args.name === "getMore" && !args.has("autocommit") ? toChangeStreamError(error) : error;
}

interface CommandOutcome {
  readonly document: Buffer;
  /** The context that tracks the command's reads and writes. */
  readonly context: SessionCallContext;
  readonly isCut?: boolean | undefined;
  readonly isRepeatable?: boolean | undefined;
}

const noErrorContext: ErrorLabelContext = {};

function errorContextOf(args: CommandArguments): ErrorLabelContext {
  if (!args.has("txnNumber")) return noErrorContext;
  const isInTransaction = args.value("autocommit") === false;
  const isEnd = args.name === "commitTransaction" || args.name === "abortTransaction";
  return { isInTransaction, isEnd, isRetryable: !isInTransaction };
}

interface CommandRequest {
  readonly message: RequestMessage;
  readonly args: CommandArguments;
  readonly commands: CommandLookup;
}

function commandFor(
  client: MongoClient,
  { message, args, commands }: CommandRequest,
): MongoCommand {
  const { name } = args;
  const command = commands.find(name);
  if (command === undefined) {
    throw mqlError("CommandNotFound", `no such command: '${name.slice(0, 100)}'`);
  }
  if (message.isOld && !/^(?:hello|ismaster)$/i.test(name)) {
    const text = `Unsupported OP_QUERY command: ${name}. The client driver may require an upgrade`;
    throw mqlError("UnsupportedOpQueryCommand", text);
  }
  if (!client.isLoggedIn && command.operations !== "login") {
    throw mqlError("Unauthorized", `Command ${name} requires authentication`);
  }
  if (command.takes !== undefined) args.checkArguments(command.takes);
  checkStableApi(args, command.name);
  client.lastCommand = command.name;
  client.commands++;
  if (!client.isProxied) client.server.traffic.countCommand(command.name);
  return command;
}

/** A command before its engine context has been chosen. */
type UnboundCall = Pick<CommandCall, "client" | "args" | "commands">;

function begin(unboundCall: UnboundCall, command: MongoCommand): MaybePromise<CommandOutcome> {
  const { client, args } = unboundCall;
  const { failPoints } = client.server;
  if (failPoints === undefined) return start(unboundCall, command);
  if (failPoints.forcesTimeouts && args.has("maxTimeMS")) {
    throw mqlError("MaxTimeMSExpired", "operation exceeded time limit");
  }
  const isRetryable = command.isRetryable === true && errorContextOf(args).isRetryable === true;
  const write = isRetryable ? retryableWriteOf(unboundCall) : undefined;
  const failure = failPoints.failureOf(args.name, client.metadata?.app, write);
  return failure === undefined
    ? start(unboundCall, command)
    : runWithInjectedFailure(unboundCall, command, failure);
}

function retryableWriteOf({ client, args }: UnboundCall): RetryableWriteSummary {
  const name = `${sessionIdOf(client, args)} ${readTransactionNumber(args)}`;
  // An insert counts as one statement, because MongoDB stores its documents together.
  const list = { update: "updates", delete: "deletes" }[args.name];
  return { name, statements: list === undefined ? 1 : args.documents(list).length };
}

function start(unboundCall: UnboundCall, command: MongoCommand): MaybePromise<CommandOutcome> {
  const { client, args } = unboundCall;
  const last = client.session;
  const session = client.sessionFor(args.database);
  // Wait before switching sessions: until unacknowledged writes are durable, only their own session
  // sees them.
  const unseen = last === session ? undefined : last?.settled();
  if (unseen !== undefined) {
    const goOn = (): MaybePromise<CommandOutcome> => start(unboundCall, command);
    return unseen.then(goOn, goOn);
  }
  const context = command.operations === "login" ? session.context : bind(session, args);
  const call: CommandCall = {
    client,
    args,
    commands: unboundCall.commands,
    context,
    transaction: undefined,
  };
  if (client.remoteTransaction !== undefined) {
    const { documents, isolation } = client.server;
    const inside = documents.joinTransaction(context, client.remoteTransaction);
    if (isolation === "snapshot") documents.useSnapshotIsolation(inside);
    return perform({ ...call, context: inside }, command);
  }
  const isSnapshot = args.document("readConcern")?.get("level") === "snapshot";
  if (isSnapshot && args.flag("autocommit") !== false) return readSnapshot(call, command);
  if (!args.has("txnNumber")) return perform(call, command);
  const number = readTransactionNumber(args);
  const id = sessionIdOf(client, args);
  if (id === undefined) {
    const text = "Transaction number requires a session ID to also be specified";
    throw mqlError("InvalidOptions", text);
  }
  const transaction = client.server.sessions.use(id);
  if (command.endsTransaction === true) return perform({ ...call, transaction }, command);
  if (args.flag("autocommit") === false) {
    return runInTransaction({ ...call, transaction }, command, number);
  }
  return runRetryableWrite(call, command, { session: transaction, number });
}

function readSnapshot(call: CommandCall, command: MongoCommand): MaybePromise<CommandOutcome> {
  const { args, client } = call;
  if (command.readsSnapshots !== true) {
    const text = `Command ${args.name} does not support { readConcern: { level: "snapshot" } }`;
    throw mqlError("InvalidOptions", `${text} :: caused by :: read concern not supported`);
  }
  // Change streams and pipelines that write need no shared snapshot, because they start from a
  // consistent state anyway.
  const isStream = changeStreamScope(args.value("pipeline") ?? null) !== undefined;
  if (isStream || includesWrite(resolveCommandOperations(call, command)))
    return perform(call, command);
  const at = args.document("readConcern")?.get("atClusterTime");
  const { snapshots, documents } = client.server;
  const { time: snapshotTime, transaction, begun } = snapshots.use(at, documents);
  const read = (): MaybePromise<CommandOutcome> =>
    transaction.run(() => {
      // Look up the snapshot again, which throws if it was dropped while the command waited.
      snapshots.use(snapshotTime);
      const context = bind(transaction.session, args);
      return perform({ ...call, context, transaction, snapshotTime }, command);
    });
  const done = begun === undefined ? read() : begun.then(read);
  return done instanceof Promise
    ? done.catch((error) => Promise.reject(conflictToSnapshotTooOld(error)))
    : done;
}

interface TransactionCall extends CommandCall {
  readonly transaction: ClientSession;
}

function runInTransaction(
  call: TransactionCall,
  command: MongoCommand,
  number: bigint,
): MaybePromise<CommandOutcome> {
  const { args, transaction } = call;
  if (command.inTransaction !== true) {
    const text = `Cannot run '${args.name}' in a multi-document transaction.`;
    const advice = "http://dochub.mongodb.org/core/transaction-count for a recommended alternative";
    const more = args.name === "count" ? ` Please see ${advice}.` : "";
    throw mqlError("OperationNotSupportedInTransaction", text + more);
  }
  const { server } = call.client;
  const isFirst = args.flag("startTransaction") === true;
  const begun = isFirst ? transaction.begin(number, server.documents, args.database) : undefined;
  const next = (): MaybePromise<CommandOutcome> =>
    transaction.run(() => {
      transaction.check(number);
      const context = bind(transaction.session, args);
      try {
        if (isFirst && server.isolation === "snapshot") {
          server.documents.useSnapshotIsolation(context);
        }
        const done = perform({ ...call, context }, command);
        return done instanceof Promise ? done.catch(abort) : done;
      } catch (error) {
        return abort(error);
      }
    });
  const abort = (error: unknown): never => {
    // CLOSED may mean that the transaction was aborted during the command. If so, check() throws
    // that error instead.
    if (isCronosError(error, "CLOSED")) transaction.check(number);
    transaction.abort(number);
    throw error;
  };
  return begun === undefined ? next() : begun.then(next);
}

interface RetryableWriteId {
  readonly session: ClientSession;
  readonly number: bigint;
}

/**
 * Runs a retryable write. Each statement's result is stored with its changes, so a retry returns
 * the stored results and runs only the remaining statements.
 */
function runRetryableWrite(
  call: CommandCall,
  command: MongoCommand,
  scope: RetryableWriteId,
): MaybePromise<CommandOutcome> {
  const { client, args, commands, context } = call;
  const { session, number } = scope;
  if (command.isRetryable !== true) {
    throw mqlError(
      "NotARetryableWriteCommand",
      "txnNumber may only be provided for multi-document transactions and retryable write " +
        `commands. autocommit:false was not provided, and ${args.name} is not a retryable ` +
        "write command.",
    );
  }
  // If several processes serve the port, assume that another one may have applied an earlier
  // attempt.
  const mayBeDone = session.beginWrite(number) || client.server.relayLink !== undefined;
  const { writing } = session;
  if (writing !== undefined) return writing.then(() => runRetryableWrite(call, command, scope));
  const once = { session: session.key, number, mayBeDone };
  const onceCall = { client, args, commands, context, transaction: undefined, once };
  const done = perform(onceCall, command);
  if (done instanceof Promise) session.waitFor(done);
  return done;
}

function perform(call: CommandCall, command: MongoCommand): MaybePromise<CommandOutcome> {
  const { client, args, context, transaction } = call;
  const { server } = client;
  const operations = resolveCommandOperations(call, command);
  const writes = includesWrite(operations);
  checkAccess(call, command.name, operations);
  checkReadAndWriteConcerns(args);
  checkInternalCollections(call, command.name, operations);
  const { name } = command;
  const database = args.database;
  const collection = targetCollectionName(args);
  client.running = { name, database, collection, writes, since: server.clock.monotonic() };
  const { limits } = server.engine;
  if (limits?.isOn === true && !client.isRepeating)
    enforceCommandLimits(call, { command, operations }, limits);
  const admitted =
    server.clients.pause.holds(writes) ?? (writes ? context.roomForRequest(args.bytes) : undefined);
  const isWrite = writes || command.endsTransaction === true;
  let begunAt: number | undefined;
  const run = (): MaybePromise<CommandReply> => {
    // getMore takes its operation time at the end, so that the time is not earlier than the changes
    // it waited for.
    if (command.name !== "getMore") begunAt = server.time.startTimeOf(isWrite ? "write" : "read");
    call.client.callContext = context;
    const reply = command.run(call);
    return transaction === undefined || command.endsTransaction
      ? reply
      : validated(reply, transaction);
  };
  return andThen(admitted === undefined ? run() : admitted.then(run), (fields) => {
    // As in MongoDB, a statement that fails ends its transaction.
    const hasFailed = typeof fields !== "function" && fields.has("writeErrors");
    if (hasFailed) transaction?.abort(readTransactionNumber(args));
    const hasConcern = isWrite && args.has("writeConcern");
    const unmet = hasConcern ? writeConcernError(args, server.nodeCount) : undefined;
    const answer =
      unmet === undefined ? fields : appendReplyField(fields, ["writeConcernError", unmet]);
    const unseenSince = popOldestMissedChangeTime(context);
    const at = isWrite ? begunAt : begunAt && Math.min(begunAt, unseenSince);
    const isRepeatable = !writes && transaction === undefined && repeatableCommands.has(name);
    return { document: encodeReply(answer, server.time.fields(at)), context, isRepeatable };
  });
}

/** Withholds a statement's result, or its error, if it stems from snapshots that do not fit. */
function validated(
  reply: MaybePromise<CommandReply>,
  { control }: ClientSession,
): MaybePromise<CommandReply> {
  if (control?.validateReads === undefined) return reply;
  if (reply instanceof Promise) return reply.finally(control.validateReads);
  return control.validateReads()?.then(() => reply) ?? reply;
}

/**
 * Switches the session to the command's database and returns its context. A database whose
 * namespace does not exist is empty.
 */
function bind(session: Session, { database }: CommandArguments): SessionCallContext {
  if (session.namespaceName !== database) {
    checkDatabaseName(database);
    session.enterNamespace(database);
  }
  return session.context;
}

/** Runs a command with the failure that a fail point injects. */
async function runWithInjectedFailure(
  unboundCall: UnboundCall,
  command: MongoCommand,
  failure: InjectedFailure,
): Promise<CommandOutcome> {
  await failure.delay;
  const { context } = unboundCall.client.session;
  if (failure.closesConnection) return { document: Buffer.alloc(0), context, isCut: true };
  if (failure.error !== undefined) throw failure.error;
  const done = await start(unboundCall, command);
  if (failure.closesAfterwards === true) return { ...done, isCut: true };
  const error = failure.writeConcernError;
  if (error === undefined) return done;
  const answer = new Map([...readDocument(done.document), ["writeConcernError", error]]);
  const scope = errorContextOf(unboundCall.args);
  // In a transaction, write concern errors are labelled only on commit and abort.
  const isWithin = scope.isInTransaction === true && scope.isEnd !== true;
  const labels =
    failure.labels ?? (isWithin ? [] : errorLabelsOf(Number(error.get("code")), scope));
  if (labels.length > 0) answer.set("errorLabels", labels);
  return { ...done, document: encodeDocument(answer) };
}
