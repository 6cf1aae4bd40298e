/**
 * Chooses how EXEC runs in a sharded database. A queue that needs only one shard runs there as a
 * single operation. Any other queue runs as a cross-shard transaction (cross-shard-exec.ts), and so
 * does a queue whose scripts or events turn out to need more shards.
 */
import { RuntimeDiscoveredLocks } from "../../../sharding/keys/discovered-locks.ts";
import { isAbortedByNamespaceChange } from "../../../sharding/links/local-shard.ts";
import type { CommandWithStats } from "../command.ts";
import type { MultiQueue } from "../multi-queue.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { runWithCleanup } from "./command-executor.ts";
import type { CommandExecutor, CrossShardHandler } from "./command-executor.ts";
import { shardProcessDownMessage } from "./forwarder.ts";
import { checkHashSlotOrRedirect, usesClientSideRouting } from "./redirects.ts";
import { connectionClosedError } from "./run-locally.ts";
import { ScriptNeedsOtherShardError, needsOtherShardMessage } from "./script-locality.ts";
import { CrossShardMultiExecutor } from "./cross-shard-exec.ts";

type Done = void | Promise<void>;

interface ExecAttempt {
  /** The plan for the first attempt, if the caller has already made it. */
  readonly first: CrossShardMultiExecutor | undefined;
  readonly commands: readonly CommandWithStats[];
}

/** The maximum number of attempts of an EXEC. An attempt fails only if another client succeeded. */
const EXEC_TRIES_MAX = 100;
const multi = { name: Buffer.from("multi"), args: [] };
const exec = { name: Buffer.from("exec"), args: [] };
const otherShardReply = Buffer.from(`-${needsOtherShardMessage}\r\n`);

/** Runs the EXEC `command` for a valid queue, and then clears the queue and the watches. */
export function routeExecCommand(
  executor: CommandExecutor,
  { command, queue }: { readonly command: CommandWithStats; readonly queue: MultiQueue },
  reply: ReplyWriter,
): Done {
  const { parts, watches } = executor.state;
  const { client } = parts;
  const { map } = parts.coordinator;
  const attempt = new CrossShardMultiExecutor(parts, queue.commands);
  watches.addTo(attempt.plan);
  const [shard = parts.links.own, other] = attempt.plan.shards;
  // With watched keys, skip the single-shard attempt if it may turn out to need other shards:
  // undoing it would lose the watches.
  const needsWatches = watches.areLost || (attempt.mayNeedOthers && watches.size > 0);
  const isSingleShard = other === undefined && !parts.coordinator.isOpen && !needsWatches;
  let endTracking: (() => void) | undefined;
  const end = (): void => {
    endTracking?.();
    client.queue = undefined;
    watches.clear(isSingleShard && attempt.usesOnlyData ? shard : undefined);
  };
  const runRouted = (run: CrossShardHandler): Done => {
    client.queue = undefined;
    endTracking ??= client.tracking?.willRun(queue.commands, attempt.namespaceIds);
    if (watches.areLost) return reply.nullArray();
    return executor.withStableMap(() => executor.runCrossShard(command, reply, run));
  };
  const inSteps = (first?: CrossShardMultiExecutor) =>
    execInSteps(executor, { first, commands: queue.commands }, reply);
  return runWithCleanup(end, () => {
    if (usesClientSideRouting(client)) checkHashSlotOrRedirect(client, queue.commands);
    if (isSingleShard && shard === parts.links.own && !attempt.needsSteps) {
      return withCrossShardFallback(
        () => executor.runLocally(command, reply),
        () => runRouted(() => inSteps()),
      );
    }
    return runRouted(async () => {
      if (!isSingleShard || !attempt.usesOnlyData) return inSteps(attempt);
      await parts.links.whenUp(shard);
      // A forwarded command carries the current version of the slot map, so the shard could not
      // detect that it was chosen with an earlier one.
      if (parts.coordinator.map !== map) return inSteps();
      const answer = await execOn(executor, shard, queue.commands);
      return answer.equals(otherShardReply) ? inSteps() : reply.raw(answer);
    });
  });
}

/**
 * Runs EXEC as a cross-shard transaction. Retries if another client changed the namespaces or
 * holds keys that a script needs.
 */
async function execInSteps(
  executor: CommandExecutor,
  { first, commands }: ExecAttempt,
  reply: ReplyWriter,
): Promise<void> {
  const before = executor.existingState;
  if (before === undefined) throw connectionClosedError();
  const { parts, watches } = before;
  const found = new RuntimeDiscoveredLocks();
  const ownsTransaction = !parts.coordinator.isOpen;
  for (let attempt = first ?? new CrossShardMultiExecutor(parts, commands), tries = 1; ; tries++) {
    try {
      parts.found = found;
      return await attempt.run(reply, watches);
    } catch (error) {
      const restarts = isAbortedByNamespaceChange(error)
        ? tries < EXEC_TRIES_MAX
        : ownsTransaction && found.restartsAfter(error);
      if (!restarts || executor.existingState !== before) throw error;
    } finally {
      parts.found = undefined;
    }
    if (watches.areLost) return reply.nullArray();
    attempt = new CrossShardMultiExecutor(parts, commands);
    watches.addTo(found.addTo(attempt.plan));
    parts.client.tracking?.willRun(commands, attempt.namespaceIds)();
  }
}

/** Sends the whole queue to one shard, and resolves with the reply to its EXEC. */
function execOn(
  executor: CommandExecutor,
  shard: number,
  commands: readonly CommandWithStats[],
): Promise<Buffer> {
  const {
    parts: { forwarder },
    watches,
  } = executor.state;
  if (watches.areLost) throw new ReplyError(shardProcessDownMessage);
  for (const each of [multi, ...commands]) forwarder.queue(shard, each);
  return forwarder.ask(shard, exec, "commands");
}

/** Calls `instead` if `run` was undone because it needs other shards. */
function withCrossShardFallback(run: () => Done, instead: () => Done): Done {
  const recover = (error: unknown): Done => {
    if (error instanceof ScriptNeedsOtherShardError) return instead();
    throw error;
  };
  try {
    return run()?.catch(recover);
  } catch (error) {
    return recover(error);
  }
}
