/** Runs commands on this process's shard, for local clients and for proxied sessions. */
import { must } from "../../../base/assert.ts";
import { keyFromBytes } from "../../../base/key.ts";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { mapInSteps } from "../../../base/steps.ts";
import { META_SHARD } from "../../../cluster/slot-map.ts";
import type { ExpectedNamespaceResolution } from "../../../engine/keys/expected-namespace.ts";
import { runInSlices } from "../../../ports/run-slice.ts";
import type { TransactionBranch } from "../../../sharding/transactions/branch.ts";
import type { CommandKeyUsage } from "../../../sharding/transactions/command-admission.ts";
import type { CommandWithStats, RespClient, ParsedCommand } from "../command.ts";
import { extraDatabasesUsedByCommand } from "../database-arguments.ts";
import { runQueuedCommand } from "../multi-queue.ts";
import { ARGUMENTS_AT_ONCE_MAX } from "../parser.ts";
import { errorReplyText, ReplyError } from "../reply-error.ts";
import { SharedReplyBuffer, ReplyWriter } from "../reply-writer.ts";
import type { RespVersion } from "../reply-writer.ts";
import type { SessionAttributes } from "../session-attributes.ts";
import {
  orderedMapKeysOfCommand,
  isWriteCommand,
  commandKeyNames,
  keyArguments,
  routeOfCommand,
} from "./command-routes.ts";
import { ScriptNeedsOtherShardError } from "./script-locality.ts";
import {
  canMutateEventsLocally,
  isEventMutationCommand,
  moveTopicsToMetaShard,
} from "./topic-routes.ts";

const slab = new SharedReplyBuffer();
const noReply = Buffer.alloc(0);

/** The client state that affects how a command runs, which is sent along to other shards. */
export interface ForwardedClientState {
  readonly user: string;
  readonly name: string;
  readonly namespace: string;
  readonly assumed: ExpectedNamespaceResolution | undefined;
  readonly version: RespVersion;
  readonly attributes: SessionAttributes;
  readonly cursorHome?: number | undefined;
  readonly workerNamespace?: string | undefined;
}

export function captureForwardedClientState(client: RespClient): ForwardedClientState {
  const { account, name, session, version, cursorHome, workerNamespace } = client;
  const attributes = { ...client.attributes };
  const { namespaceName: namespace, assumed } = session;
  return {
    user: account.name,
    name,
    namespace,
    assumed,
    version,
    attributes,
    cursorHome,
    workerNamespace,
  };
}

export function applyForwardedClientState(client: RespClient, context: ForwardedClientState): void {
  const account = client.server.engine.users.find(context.user);
  // A deleted user may run no commands.
  client.authenticated = account !== undefined;
  if (account !== undefined) client.switchUser(account);
  client.name = context.name;
  client.cursorHome = context.cursorHome;
  // The client's process may not have heard yet of a job that a script on this shard has taken.
  client.workerNamespace = context.workerNamespace ?? client.workerNamespace;
  client.version = context.version;
  Object.assign(client.attributes, context.attributes);
  const { session } = client;
  if (session.namespaceName !== context.namespace) session.enterNamespace(context.namespace);
  session.assumed = context.assumed;
}

/** A client's session on this shard. `version` is the slot map version that routed its commands. */
export interface LocalShardSession {
  readonly client: RespClient;
  readonly branch: TransactionBranch;
  readonly version: number;
}

/** Whether a command can skip runWhenKeysUnlocked(), because no lock or slot move can affect it. */
export function canSkipKeyLockWait(
  { branch, version }: LocalShardSession,
  { spec }: ParsedCommand,
): boolean {
  if (spec.group === "document") return false;
  return branch.admission.canSkipAdmit(version) && spec.group !== "event" && spec.name !== "exec";
}

/**
 * Whether the client's namespace exists. If not, a command on keys or the ordered map needs no
 * locks, because its handler will fail on the same lookup or on an invalid argument.
 */
export function clientNamespaceExists({ session }: RespClient): boolean {
  return tryOrUndefined(() => session.namespace) !== undefined;
}

/** Whether this shard has a copy of the bucket's definition. Its lease covers no other names. */
function namesCopiedBucket({ server, session }: RespClient, { args }: ParsedCommand): boolean {
  const { documents } = server.engine;
  if (documents.shardNumber === META_SHARD) return false;
  const { buckets, shard } = documents.shardParts.parts;
  const find = () => buckets.catalog.find(shard.tip, session.namespace.id, String(args[0]));
  return tryOrUndefined(find) !== undefined;
}

/** Runs a command once its keys are unlocked. See CommandAdmission.admit(). */
export function runWhenKeysUnlocked(
  { client, branch, version }: LocalShardSession,
  command: ParsedCommand,
  run: () => void | Promise<void>,
): void | Promise<void> {
  const isExec = command.spec.name === "exec";
  const commands = isExec ? (client.queue?.commands ?? []) : [command];
  const checked = (): void | Promise<void> => {
    if (isExec) checkTopics(client, commands);
    return run();
  };
  const admit = (): void | Promise<void> => {
    if (branch.admission.canSkipAdmit(version)) return checked();
    if (hasManyKeys(client, command))
      return admitInSlices({ client, branch, version }, command, run);
    const need = keyAccessOfCommands(commands, version);
    const usesNonKeyData = need.keys?.length === 0 && need.entries === undefined;
    const willFail = need.keys !== undefined && !clientNamespaceExists(client);
    return usesNonKeyData || willFail ? checked() : branch.admission.admit(need, checked);
  };
  const { documents } = client.server.engine;
  const defined =
    command.spec.group === "document"
      ? documents.whenDefined(branch.isOptimistic || namesCopiedBucket(client, command))
      : undefined;
  const isInside = isExec || client.session.transaction !== undefined;
  const coming = defined ?? (isInside ? moveTopicsToMetaShard(client, commands) : undefined);
  return coming === undefined ? admit() : coming.then(admit);
}

/** A command in a transaction does not count, because later ones may be sent without waiting. */
function hasManyKeys(client: RespClient, command: ParsedCommand): boolean {
  if (command.args.length <= ARGUMENTS_AT_ONCE_MAX || !client.session.context.isAutocommit)
    return false;
  return (
    command.spec.keys?.last === -1 &&
    routeOfCommand(command) === "keys" &&
    clientNamespaceExists(client)
  );
}

async function admitInSlices(
  { client, branch: { admission }, version }: LocalShardSession,
  command: ParsedCommand,
  run: () => void | Promise<void>,
): Promise<void> {
  const { context, sliceClock } = client.session;
  const keys = await runInSlices(mapInSteps(keyArguments(command), keyFromBytes), sliceClock);
  const databases = extraDatabasesUsedByCommand(command);
  const need = { keys, databases, isWrite: isWriteCommand(command), version };
  const headers = await runInSlices(admission.headersInSteps(need), sliceClock);
  if (context.isAbandoned) throw connectionClosedError();
  return admission.admit(need, run, headers);
}

/** Throws ScriptNeedsOtherShardError unless the EXEC can change its events as one operation. */
function checkTopics(client: RespClient, commands: readonly ParsedCommand[]): void {
  if (
    commands.every((each) => !isEventMutationCommand(each) || canMutateEventsLocally(client, each))
  )
    return;
  // On the meta shard, do not throw if the client's process runs the previous software version,
  // which would pass ScriptNeedsOtherShardError on to the client.
  const { branches, links } = must(client.router?.shards);
  const [process = META_SHARD] = branches.clientOf(client.session.keysContext) ?? [];
  if (links.own !== META_SHARD || links.shardSupports(process, "topicRouting"))
    throw new ScriptNeedsOtherShardError();
}

function keyAccessOfCommands(commands: readonly ParsedCommand[], version: number): CommandKeyUsage {
  const onKeys = commands.filter(
    (each) => routeOfCommand(each) === "keys" || each.spec.name === "watch",
  );
  const onAll = commands.filter((each) => routeOfCommand(each) === "keyspace");
  const keys = onAll.length > 0 ? undefined : onKeys.flatMap(commandKeyNames);
  const onMap = commands.filter((each) => each.spec.group === "zmap");
  const used = onMap.map(orderedMapKeysOfCommand);
  const entries = used.includes("all") ? "all" : used.length > 0 ? used.flat() : undefined;
  const writes = [...onKeys, ...onAll, ...onMap].some(isWriteCommand);
  return {
    keys,
    databases: onKeys.flatMap(extraDatabasesUsedByCommand),
    entries,
    isWrite: writes,
    version,
  };
}

/**
 * Waits until the client's writes on this shard are durable, so that a command on another shard
 * takes effect after them. It never rejects, because the replies of those writes report a loss.
 */
export function waitForDurableLocalWrites({ session }: RespClient): Promise<void> | undefined {
  const { awaited } = session;
  return awaited?.state === "pending" ? awaited.settled.catch(() => {}) : undefined;
}

export function connectionClosedError(): ReplyError {
  return new ReplyError("ERR Connection is closed");
}

type Recipient = Pick<RespClient, "version" | "server">;

/** Runs `run` with a separate writer, and returns the bytes it wrote. Errors are rethrown. */
export function captureReply(
  client: Recipient,
  run: (reply: ReplyWriter) => void | Promise<void>,
): Buffer | Promise<Buffer> {
  const reply = replyWriterFor(client);
  const done = run(reply);
  return done === undefined ? (reply.take() ?? noReply) : done.then(() => reply.take() ?? noReply);
}

export function replyWriterFor({ version, server }: Recipient): ReplyWriter {
  const reply = new ReplyWriter(slab);
  reply.version = version;
  reply.onError = server.clients.stats.error;
  return reply;
}

export function encodeErrorReply(error: unknown): Buffer {
  return Buffer.from(`-${errorReplyText(error).replaceAll(/[\r\n]+/g, " ")}\r\n`);
}

/**
 * Schedules a queued command to run in the operation that commits this shard's part (`branch`) of a
 * cross-shard transaction. Its reply is appended to the branch's results.
 */
export function deferCommandToCommit(
  { client, branch }: LocalShardSession,
  command: CommandWithStats,
): void {
  const { session } = client;
  const context = captureForwardedClientState(client);
  must(session.transaction).atCommit((tx) => {
    const last = captureForwardedClientState(client);
    applyForwardedClientState(client, context);
    // The coordinator defers only allowed commands, so a denial here must fail the commit. That does
    // not hold for the commands of a script, which the coordinator has not seen.
    const { accessAtStart } = client;
    if (command.spec.group !== "scripting") client.accessAtStart = undefined;
    try {
      const run = (reply: ReplyWriter): void => runQueuedCommand(client, command, reply);
      branch.results.push(session.within(tx, () => captureReply(client, run) as Buffer));
    } finally {
      client.accessAtStart = accessAtStart;
      applyForwardedClientState(client, last);
    }
  });
}
