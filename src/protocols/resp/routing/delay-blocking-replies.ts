/**
 * Delays the reply of a blocking command while the notifications of its keys are delayed, which
 * lasts until the writer's earlier commands on other shards are visible. See
 * notification-delays.ts.
 */
import { must } from "../../../base/assert.ts";
import type { CommandWithStats, RespClient, ParsedCommand } from "../command.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { runCommand } from "../run-command.ts";
import { commandKeyNames, routeOfCommand } from "./command-routes.ts";
import { clientNamespaceExists, replyWriterFor } from "./run-locally.ts";

/**
 * Runs a command. A blocking command replies only once the notifications of its keys are no longer
 * delayed.
 */
export function runDelayingBlockingReply(
  client: RespClient,
  command: CommandWithStats,
  reply: ReplyWriter,
): void | Promise<void> {
  const isBlocking = command.spec.flags.includes("blocking") && routeOfCommand(command) === "keys";
  if (!isBlocking) return runCommand(client, command, reply);
  const writer = replyWriterFor(client);
  const write = (): void | Promise<void> => {
    const bytes = must(writer.take());
    const released = waitForDelayedKeyNotifications(client, command);
    return released === undefined ? reply.raw(bytes) : released.then(() => reply.raw(bytes));
  };
  const done = runCommand(client, command, writer);
  return done === undefined ? write() : done.then(write);
}

/**
 * Resolves when the notifications of a command's keys are no longer delayed. Rejects if the
 * command's write is lost.
 */
export function waitForDelayedKeyNotifications(
  client: RespClient,
  command: ParsedCommand,
): Promise<unknown> | undefined {
  const { session, router } = client;
  if (session.transaction !== undefined || !clientNamespaceExists(client)) return undefined;
  const namespaceId = session.namespace.id;
  const released = router?.shards?.holds.released({ namespaceId, keys: commandKeyNames(command) });
  return released && Promise.all([released, session.awaited?.settled]);
}
