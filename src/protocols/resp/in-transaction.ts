/**
 * Defines how each command behaves inside a transaction. If a command is rejected while MULTI is
 * queueing, EXEC returns EXECABORT. Inside BEGIN the transaction stays open, except for the errors
 * in transaction-failure.ts.
 *
 *   role      between MULTI and EXEC   between BEGIN and COMMIT
 *   part      queued                   reads and writes in the transaction
 *   apart     queued                   runs immediately; concerns the connection or the server
 *   own       runs immediately         runs immediately; controls a transaction or the session
 *   open      rejected                 runs immediately, outside the transaction
 *   refused   rejected                 rejected
 *
 * Commands on keys, ordered maps and documents have the role "part" unless they are listed below.
 */
import type { InteractiveTransaction } from "../../shard/interactive.ts";
import type { CommandSpec, RespClient } from "./command.ts";
import { ReplyError } from "./reply-error.ts";
import { findSubcommand } from "./subcommands.ts";
import {
  abortOnFatalError,
  escalateWorkflowError,
  isFatalToTransaction,
  isSizeLimitError,
} from "./transaction-failure.ts";
import { runWriteCommands } from "./workflows/workflow-command-names.ts";

export type InTransactionBehavior = "part" | "apart" | "own" | "open" | "refused";

/** The lower-case command names for each role. A subcommand with its own role is `command|word`. */
const names: Readonly<Record<InTransactionBehavior, string>> = {
  part: `
    dbsize flushall flushdb swapdb
    event.publish event.cancel event.reschedule event.ack event.nack event.postpone
    ${[...runWriteCommands.keys()].join(" ").toLowerCase()}
    publish spublish commit|token
    eval eval_ro evalsha evalsha_ro fcall fcall_ro`,
  // Changes by NAMESPACE are part of MULTI, but not of BEGIN: see commands/namespace.ts.
  apart: `
    acl asking auth bgsave client cluster command config echo hello info kr.admin lastsave latency
    memory namespace ping pubsub readonly readwrite role select session.attribute slowlog tick time
    function script unwatch volume.admin wait
    subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe`,
  own: `
    discard exec multi quit reset session.close watch`,
  open: `
    begin commit rollback snapshotread getreadversion getapproximatesize save
    event.extend event.get event.pending event.replay event.state event.take
    event.progress event.result workflow.get workflow.list workflow.read workflow.steps`,
  refused: `
    bucket.watch acl|deluser acl|setuser event.subscribe event.unsubscribe monitor namespace|purge
    bucket.divide event.batch series.stream series.unstream zwatch
    event.policy schedule.set schedule.list schedule.pause schedule.resume schedule.run
    schedule.delete`,
};

const roles: ReadonlyMap<string, InTransactionBehavior> = new Map(
  (Object.keys(names) as InTransactionBehavior[]).flatMap((role) => {
    return names[role]
      .trim()
      .split(/\s+/)
      .map((name) => [name, role] as const);
  }),
);

/** The names of all commands that have an explicit role. */
export const commandsWithTransactionRule: Iterable<string> = roles.keys();

/** Returns the role of a command, or of its subcommand `second`. */
export function commandBehaviorInTransaction(name: string, second?: string): InTransactionBehavior {
  const command = name.toLowerCase();
  return roles.get(`${command}|${second}`) ?? roles.get(command) ?? "part";
}

/** Whether MULTI rejects the command. `name` may be `command|word`. */
export function isForbiddenInMulti(name: string): boolean {
  const role = commandBehaviorInTransaction(name);
  return role === "refused" || role === "open";
}

function subcommandOf(spec: CommandSpec, second: Buffer | undefined): string | undefined {
  return spec.subcommands && second && findSubcommand(spec, second)?.name;
}

/** Treats COMMIT TOKEN as a subcommand, because MULTI queues it to set the token of EXEC. */
function commitWord(second: Buffer | undefined): string | undefined {
  const word = second?.toString("latin1").toLowerCase();
  return word === "token" ? word : undefined;
}

/** Throws if the command is not allowed in the client's open transaction. */
export function checkAllowedInTransaction(
  { queue, session, hasFailedBegin }: RespClient,
  spec: CommandSpec,
  [second]: readonly Buffer[],
): void {
  if (hasFailedBegin === true && commandBehaviorInTransaction(spec.name) === "part") {
    throw new ReplyError("TRANSACTION BEGIN has failed: send BEGIN again, or ROLLBACK");
  }
  if (queue === undefined && session.transaction === undefined) return;
  const word = spec.name === "COMMIT" ? commitWord(second) : subcommandOf(spec, second);
  const role = commandBehaviorInTransaction(spec.name, word);
  if (role !== "refused" && role !== "open") return;
  const name = (word === undefined ? spec.name : `${spec.name} ${word}`).toUpperCase();
  if (role === "refused") throw new ReplyError(`ERR ${name} is not allowed within a transaction`);
  if (queue === undefined) return;
  // SAVE is the only Redis command that is rejected here, so it gets Redis' own error message.
  if (name === "SAVE") throw new ReplyError("ERR Command not allowed inside a transaction");
  throw new ReplyError(`ERR ${name} inside MULTI is not allowed`);
}

interface Failure {
  readonly spec: CommandSpec;
  readonly transaction: InteractiveTransaction | undefined;
  readonly error: unknown;
}

/** Prevents the commands that follow in a pipeline from committing a part of a transaction. */
export function recordTransactionFailure(
  client: RespClient,
  { spec, transaction, error: thrown }: Failure,
): void {
  const error = escalateWorkflowError(spec.name, thrown);
  if (!isFatalToTransaction(error)) return;
  // After BEGIN, a single command that exceeds a size limit leaves the transaction open, so that a
  // client can write until it reaches the limit and then commit.
  const isSingle = spec.name !== "exec" && spec.group !== "scripting" && !client.isInForwardedExec;
  const staysOpen = isSingle && isSizeLimitError(error) && !runWriteCommands.has(spec.name);
  if (!staysOpen) abortOnFatalError(transaction, error);
  if (spec.name === "BEGIN") client.hasFailedBegin = true;
  else if (spec.name !== "exec") client.queue?.markFailed();
  else if (client.queue !== undefined) discardMultiQueue(client);
}

export function discardMultiQueue(client: RespClient): void {
  client.queue = undefined;
  client.session.unwatch();
  client.router?.unwatch?.();
}
