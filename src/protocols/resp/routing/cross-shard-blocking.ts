/** Runs a blocking command whose keys are on several shards, outside any transaction. */
import { must } from "../../../base/assert.ts";
import { runInCrossShardTransaction } from "../../../sharding/keys/cross-shard-key-runner.ts";
import type { CrossShardKeyRunner } from "../../../sharding/keys/cross-shard-key-runner.ts";
import type { KeyStepRunner } from "../../../sharding/keys/deferred-steps.ts";
import type { UnblockReason } from "../../clients.ts";
import type { ParsedCommand } from "../command.ts";
import { runWithoutBlocking, startBlockingCommand } from "../commands/blocking.ts";
import type { BlockingCommand } from "../commands/blocking.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { withKeyStepRunner } from "../sliced-commands.ts";
import { waitForDelayedKeyNotifications } from "./delay-blocking-replies.ts";
import type { RoutingContext } from "./routing-context.ts";
import { commandKeyNames } from "./command-routes.ts";
import { clientNamespaceExists, connectionClosedError, replyWriterFor } from "./run-locally.ts";
import { lockPlanOfCommand } from "./split-commands.ts";

/**
 * Tries all keys in one cross-shard transaction, and blocks if none has data. Hash slot moves wait
 * for that transaction, but not for the blocked command.
 */
export async function runCrossShardBlockingCommand(
  routingContext: RoutingContext,
  command: ParsedCommand,
  reply: ReplyWriter,
): Promise<void> {
  const { client, coordinator, shards } = routingContext;
  const { spec, args } = command;
  if (!clientNamespaceExists(client)) return spec.handler(client, args, reply);
  const writer = replyWriterFor(client);
  const ended: { why?: UnblockReason } = {};
  let deferred: BlockingCommand<unknown> | undefined;
  const checkIsConnected = (): void => {
    if (ended.why === "gone") throw connectionClosedError();
  };
  const handle = (runSteps: KeyStepRunner) => {
    checkIsConnected();
    writer.rewind(0);
    deferred = undefined;
    return withKeyStepRunner(client, runSteps, () => spec.handler(client, args, writer));
  };
  const keys = commandKeyNames(command);
  const plan = () => lockPlanOfCommand(routingContext, command, keys);
  const run = (work: CrossShardKeyRunner) => work.complete(keys, handle).then(checkIsConnected);
  client.cancelWait = (why) => (ended.why = why);
  await runWithoutBlocking(
    client,
    (blocked) => (deferred = blocked),
    () => shards.routes.runRouted(() => runInCrossShardTransaction(coordinator, { plan }, run)),
  ).finally(() => (client.cancelWait = undefined));
  if (deferred !== undefined) {
    writer.take();
    const answered = startBlockingCommand(client, args, { ...deferred, hasTriedHere: false });
    if (ended.why !== undefined) client.cancelWait(ended.why);
    await answered;
  }
  const bytes = must(writer.take());
  await waitForDelayedKeyNotifications(client, command);
  reply.raw(bytes);
}
