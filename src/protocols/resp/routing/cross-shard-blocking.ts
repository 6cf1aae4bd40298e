/** Runs a blocking command whose keys are on several shards, outside any transaction. */
import { must } from "../../../base/assert.ts";
import { runAcrossShards } from "../../../sharding/keys/cross-shard-key-runner.ts";
import type { CrossShardKeyRunner } from "../../../sharding/keys/cross-shard-key-runner.ts";
import type { UnblockReason } from "../../clients.ts";
import type { SentCommand } from "../command.ts";
import { runWithoutBlocking, startBlocking } from "../commands/blocking.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { waitForDelayedNotifications } from "./delay-blocking-replies.ts";
import type { RoutingContext } from "./routing-context.ts";
import { keyNames } from "./command-routes.ts";
import { hasNamespace, replyWriterFor } from "./run-locally.ts";
import { keyPlanOf } from "./split-commands.ts";

/**
 * Tries all keys in one cross-shard transaction, and blocks if none has data. Hash slot moves wait
 * for that transaction, but not for the blocked command.
 */
export async function runCrossShardBlocking(
  parts: RoutingContext,
  command: SentCommand,
  reply: ReplyWriter,
): Promise<void> {
  const { client, coordinator, shards } = parts;
  const { spec, args } = command;
  if (!hasNamespace(client)) return spec.handler(client, args, reply);
  const writer = replyWriterFor(client);
  const ended: { why?: UnblockReason } = {};
  const handle = () => {
    if (ended.why === "gone") throw new ReplyError("ERR Connection is closed");
    writer.rewind(0);
    return runWithoutBlocking(() => void spec.handler(client, args, writer));
  };
  const plan = () => keyPlanOf(parts, command);
  const run = (work: CrossShardKeyRunner) => work.complete(keyNames(command), handle);
  client.cancelWait = (why) => (ended.why = why);
  const deferred = await shards.routes
    .runRouted(() => runAcrossShards(coordinator, { plan }, run))
    .finally(() => (client.cancelWait = undefined));
  if (deferred !== undefined) {
    writer.take();
    const answered = startBlocking(client, args, { ...deferred, hasTriedHere: false });
    if (ended.why !== undefined) client.cancelWait(ended.why);
    await answered;
  }
  const bytes = must(writer.take());
  await waitForDelayedNotifications(client, command);
  reply.raw(bytes);
}
