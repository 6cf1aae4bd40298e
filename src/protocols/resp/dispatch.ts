/**
 * Passes a request to its handler, after the checks that apply to every command:
 *
 *   known? ─ authenticated? ─ number of arguments? ─ allowed? ─ possible in the transaction? ─
 *   within the limits? ─ queued by MULTI? ─ handler
 */
import { isCronosError } from "../../base/errors.ts";
import { findTooManyItemsError } from "../../engine/operations/item-limit.ts";
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import { isOutcomeUnknown } from "../../sharding/links/local-shard.ts";
import { findClientCommandDenial, checkCommandAccess } from "./access.ts";
import { enforceCommandLimits } from "./enforce-limits.ts";
import { countRepeatedArguments } from "./command-keys.ts";
import {
  checkAllowedInTransaction,
  discardMultiQueue,
  recordTransactionFailure,
} from "./in-transaction.ts";
import type { PerCommandCounters } from "./command-stats.ts";
import type { CommandSpec, CommandWithStats, RespClient } from "./command.ts";
import { arityError, errorReplyText, isReplyError, ReplyError } from "./reply-error.ts";
import type { ReplyWriter } from "./reply-writer.ts";
import { runCommand } from "./run-command.ts";
import { checkSubcommand, resolveSubcommand } from "./subcommands.ts";
import { abortOnFatalError } from "./transaction-failure.ts";
import { runWriteCommands } from "./workflows/workflow-command-names.ts";
import { waitForSlicedWrites } from "./sliced-commands.ts";
import type { CommandWait } from "./sliced-commands.ts";

/** A parsed request. `spec` is undefined if the command is unknown. */
export interface RespRequest {
  readonly name: Buffer;
  readonly spec: CommandSpec | undefined;
  readonly args: readonly Buffer[];
  /** The command's statistics counters. They are set once the request has passed all checks. */
  counts?: PerCommandCounters | undefined;
  /** The thrown error, if the request failed. */
  failure?: unknown;
  /** Whether the request runs again after its reply was dropped. The limits count it only once. */
  readonly isRepeat?: boolean;
}

/** The maximum length of an unknown command's name in an error message. */
const NAME_BYTES_MAX = 128;

/** Runs one command and writes its reply. Returns a promise if it is asynchronous. Never throws. */
export function dispatchRespCommand(
  client: RespClient,
  request: RespRequest,
  reply: ReplyWriter,
): void | Promise<void> {
  const before = reply.length;
  const { transaction } = client.session;
  client.ran = undefined;
  // Serve the blocked clients that the previous command woke up, before this command runs.
  if (!client.session.isAtomic) client.session.waiters.serve();
  try {
    const spec = checkRequest(client, request);
    const command = resolveSubcommand(spec, request.args);
    client.lastCommand = command;
    if (client.counts.name !== command.name) {
      client.counts = client.server.clients.stats.countsFor(command.name);
    }
    client.commands++;
    const ready = spec.prepare?.(client, request.args);
    const done =
      ready === undefined
        ? queueOrRun(client, request, reply)
        : queueOrRunAfter(client, { request, wait: waitFor(ready) }, reply);
    if (done === undefined) return undefined;
    // Earlier replies have been flushed when the promise settles, so this reply starts at offset 0.
    return done.catch((error: unknown) => {
      fail(client, { request, reply, before: 0, transaction }, error);
    });
  } catch (error) {
    fail(client, { request, reply, before, transaction }, error);
    return undefined;
  }
}

function waitFor(ready: Promise<void>): CommandWait {
  return (retry) => ready.then(retry);
}

/** A disconnect during the wait ends the transaction. The command must not then run on its own. */
function queueOrRunAfter(
  client: RespClient,
  { request, wait }: { readonly request: RespRequest; readonly wait: CommandWait },
  reply: ReplyWriter,
): Promise<void> {
  const { queue, session } = client;
  const { transaction } = session;
  return wait(() => {
    if (client.queue !== queue || session.transaction !== transaction) {
      throw new ReplyError("ERR Transaction has ended while the command was waiting");
    }
    return queueOrRun(client, request, reply);
  });
}

function queueOrRun(
  client: RespClient,
  request: RespRequest,
  reply: ReplyWriter,
): void | Promise<void> {
  request.counts = client.counts;
  const command = request as CommandWithStats;
  if (client.queue?.take(command, reply) === true) return undefined;
  const wait = waitForSlicedWrites(client, command);
  if (wait !== undefined) return queueOrRunAfter(client, { request, wait }, reply);
  const {
    router,
    server: { staleReads },
  } = client;
  if (client.readsOld && staleReads !== undefined) return staleReads.run(client, command, reply);
  return router === undefined ? runCommand(client, command, reply) : router.run(command, reply);
}

interface FailureContext {
  readonly request: RespRequest;
  readonly reply: ReplyWriter;
  /** The offset in the writer at which this command's reply starts. */
  readonly before: number;
  /** The transaction that was open when the command began. */
  readonly transaction: InteractiveTransaction | undefined;
}

function fail(client: RespClient, failing: FailureContext, error: unknown): void {
  const { request, reply, before, transaction } = failing;
  request.failure = error;
  if (request.spec !== undefined)
    recordTransactionFailure(client, { spec: request.spec, transaction, error });
  // Disconnect, because no error reply can express that the outcome of a remote write is unknown.
  if (request.spec && writesRemotely(request.spec) && isOutcomeUnknown(error))
    client.connection.destroy();
  reply.rewind(before);
  reply.error(errorReplyText(error));
  if (!isReplyError(error) && (!isCronosError(error) || error.kind === "internal")) {
    client.server.onFault(error, request.spec?.name ?? "");
  }
}

function writesRemotely({ group, name }: CommandSpec): boolean {
  if (group === "document" || runWriteCommands.has(name)) return true;
  return name === "EVENT.BATCH" || name === "SCHEDULE.RUN";
}

function checkRequest(client: RespClient, request: RespRequest): CommandSpec {
  const { name, spec, args, isRepeat } = request;
  const refusal = refusalOf(client, spec, args.length + 1);
  try {
    if (refusal !== undefined || spec === undefined) throw refusal ?? unknownCommand(name);
    if (spec.subcommands !== undefined) checkSubcommand(spec, args);
    client.accessAtStart = client.account.access;
    checkCommandAccess(client, spec, args);
    checkAllowedInTransaction(client, spec, args);
    if (client.queue !== undefined) client.router?.checkQueued?.({ name, spec, args });
    const { limits } = client.server;
    if (limits?.isOn === true && isRepeat !== true)
      enforceCommandLimits(client, limits, { name, spec, args });
    return spec;
  } catch (error) {
    client.queue?.markFailed();
    if (spec !== undefined) {
      client.server.clients.stats.countsFor(resolveSubcommand(spec, args).name).rejected++;
    }
    if (spec?.name !== "exec") throw error;
    // An EXEC that is rejected ends the transaction, if there is one.
    discardMultiQueue(client);
    abortOnFatalError(client.session.transaction, error);
    const reason = errorReplyText(error).replace(/^[A-Z]+ /, "");
    throw new ReplyError(`EXECABORT Transaction discarded because of: ${reason}`, { cause: error });
  }
}

/** Whether the command will be rejected anyway, so that it need not wait for admission. */
export function willCommandBeRejected(
  client: RespClient,
  { spec, args }: Pick<RespRequest, "spec" | "args">,
): boolean {
  if (spec === undefined || refusalOf(client, spec, args.length + 1) !== undefined) return true;
  try {
    checkSubcommand(spec, args);
    checkAllowedInTransaction(client, spec, args);
    return findClientCommandDenial(client, spec, args) !== undefined;
  } catch {
    return true;
  }
}

function refusalOf(
  client: RespClient,
  spec: CommandSpec | undefined,
  count: number,
): Error | undefined {
  if (!client.authenticated && spec?.flags.includes("no-auth") !== true) {
    return new ReplyError("NOAUTH Authentication required.");
  }
  if (spec === undefined) return undefined;
  if (client.version === 2 && !client.subscriptions.isEmpty) {
    if (!spec.flags.includes("when-subscribed")) return subscribedError(spec.name);
  }
  const { arity } = spec;
  if (arity >= 0 ? count !== arity : count < -arity) return arityError(spec.name);
  const { commandItemsMax: max = 0 } = client.server.engine;
  return count > max
    ? findTooManyItemsError(spec.name, countRepeatedArguments(spec, count - 1), max)
    : undefined;
}

function unknownCommand(name: Buffer): ReplyError {
  const text = name.subarray(0, NAME_BYTES_MAX).toString("latin1").toUpperCase();
  return new ReplyError(`ERR unknown command '${text}'`);
}

function subscribedError(name: string): ReplyError {
  return new ReplyError(
    `ERR Can't execute '${name.toLowerCase()}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / ` +
      "QUIT / RESET are allowed in this context",
  );
}
